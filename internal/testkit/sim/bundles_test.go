package sim_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// TestCallersInABundleGetTheirOwnResults plays the accidents of [TestOneHolderWithNoOption] with callers that come
// in bursts, so that their calls are bundled. Some give up at once, and one name has other data. No name may have two
// holders, and no caller may get an error that is about another's name.
func TestCallersInABundleGetTheirOwnResults(t *testing.T) {
	harness.RedirectDefaultLog(t, slog.DiscardHandler)
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			s := newSearch(t, 32, func(seed uint64) *record { return playBursts(seed, d) })
			s.require(t, s.run(t))
			s.requireMet(t, "bundles", "acquired", "taken", "paused", "other data", "cancelled")
		})
	}
}

func TestBurstsWithoutTheGuardAreFoundOut(t *testing.T) {
	harness.RedirectDefaultLog(t, slog.DiscardHandler)
	s := newControl(t, 500, func(seed uint64) *record {
		return playBursts(seed, deployments[0], redlock.WithoutGuard()).only(regexp.MustCompile("two holders"))
	})
	require.NotNil(t, s.run(t))
}

// dataName has a value of another type whenever a burst begins.
const dataName = "data"

var burstNames = []string{"a", "b", "c", "d", "e", "f", dataName}

// bursts is a site whose clients compete for several names.
type bursts struct {
	*site
	holders map[string]*redlock.Lock // The record's mutex guards it.
}

func playBursts(seed uint64, d deployment, options ...redlock.Option) *record {
	b := &bursts{newSite(seed, d.guard(), d.nodes), map[string]*redlock.Lock{}}
	played := b.playAccidentsWith(func(r *rand.Rand, client int) {
		l := b.join(client, options...)
		defer func() { _ = l.Close() }()
		for range 1 + r.IntN(3) {
			b.burst(r, l)
			endsWithin(b.ctx.Done(), between(r, 0, 8*time.Second))
		}
	})

	for node := range d.nodes {
		played.counts["bundles"] += b.master(node).Bundles()
	}
	return played
}

// burst lets a caller for each name begin at one moment. Most have the same TTL, and so can share a bundle.
func (b *bursts) burst(r *rand.Rand, l *redlock.Locker) {
	for node := range b.pairs {
		b.master(node).Store(func(s *sim.Store) { s.SetOtherType(dataName) })
	}

	var callers sync.WaitGroup
	defer callers.Wait()
	usual, hold := pick(r, b.guard.ttls), between(r, time.Millisecond, 2*siteGuard)
	for _, i := range r.Perm(len(burstNames)) {
		ttl := pick(r, []time.Duration{usual, usual, usual, pick(r, b.guard.ttls)})
		patience := pick(r, []time.Duration{time.Second, time.Second, time.Second, between(r, 0, 2*time.Millisecond)})
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(b.ctx, patience)
			defer cancel()

			k, err := l.TryAcquire(ctx, burstNames[i], redlock.WithTTL(ttl))
			if b.judge(burstNames[i], k, err); k != nil {
				endsWithin(b.ctx.Done(), hold)
				_ = k.Release(context.Background())
			}
		})
	}
}

func (b *bursts) judge(name string, k *redlock.Lock, err error) {
	b.log("caller", "%s: %v", name, err)
	switch failure, _ := errors.AsType[*redlock.QuorumError](err); {
	case err == nil:
		b.count("acquired")
		b.mu.Lock()
		last := b.holders[name]
		b.holders[name] = k
		b.mu.Unlock()
		if last != nil && last.Validity() > 0 && k.Validity() > 0 {
			b.violated("two holders of %s", name)
		}
	case strings.Contains(err.Error(), "WRONGTYPE"):
		b.count("other data")
		if name != dataName {
			b.violated("the caller for %s has got another's error: %v", name, err)
		}
	case errors.Is(err, context.DeadlineExceeded):
		b.count("cancelled")
	case errors.Is(err, redlock.ErrTaken):
		b.count("taken")
	case failure != nil && failure.Pause > 0:
		b.count("paused")
	}
}

func TestAPermitThatNobodyWantsCostsAsManyCallsAsALock(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			cluster := sim.NewCluster(nodes, 1)
			cluster.SetSteady()
			l, err := newLocker(cluster.Addrs(), redlock.WithDialer(cluster.Dialer(0)))
			require.NoError(t, err)
			defer func() { _ = l.Close() }()

			use := func() {
				// After so long a hold, waiters may have come.
				require.NoError(t, semaphore.Do(t.Context(), l, "s", 3, func(context.Context, *redlock.Lock) error {
					time.Sleep(100 * time.Millisecond)
					return nil
				}))
				time.Sleep(time.Second)
			}
			use()
			for node := range nodes {
				before := cluster.Node(node).Calls()
				use()
				require.Equal(t, 2, cluster.Node(node).Calls()-before)
			}
		})
	}
}
