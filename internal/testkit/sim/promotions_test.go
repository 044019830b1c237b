package sim_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

func TestOneHolderThroughPromotions(t *testing.T) {
	s := newSearch(t, 240, func(seed uint64) *record { return playPromotions(seed, promotionTTL) })
	s.require(t, s.run(t))
	if isBroad() {
		for _, what := range []string{"acquired", "promotion", "lag", "FLUSHALL", "new process", "readers overlapped"} {
			require.Greater(t, s.counts[what], s.counts["histories"]/10, what)
		}
	}
}

func TestPromotionsWithoutTheGuardAreFoundOut(t *testing.T) {
	s := newControl(t, 400, func(seed uint64) *record { return playPromotions(seed, 0).only(regexp.MustCompile("two holders")) })
	require.NotNil(t, s.run(t))
}

const (
	promotionTTL     = 1500 * time.Millisecond // short enough to end on an old master that clients still reach
	promotionClients = 3
	addressLag       = 2 * time.Second // the most that the guard allows for by default
)

// promotions is a history of one lock on replicated nodes.
type promotions struct {
	oneLock
	addrs []string
	pairs map[string]*sim.Pair
	guard time.Duration
}

func playPromotions(seed uint64, guard time.Duration) *record {
	cluster := sim.NewCluster(1+2*int(seed%2), seed)
	h := &promotions{record: newRecord(seed), addrs: cluster.Addrs(), pairs: map[string]*sim.Pair{}, guard: guard}
	for i, addr := range h.addrs {
		h.pairs[addr] = cluster.NewPair(i)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	for client := range promotionClients {
		clients.Go(func() {
			for r := rand.New(rand.NewPCG(seed, uint64(client))); ctx.Err() == nil; {
				h.runProcess(ctx, r, client)
			}
		})
	}
	r := rand.New(rand.NewPCG(seed, promotionClients))
	time.Sleep(5 * time.Second) // most of the pause at the first use
	for range 4 {
		time.Sleep(between(r, addressLag, 10*time.Second))
		h.accident(r)
	}
	time.Sleep(10 * time.Second)
	cancel()
	clients.Wait()
	time.Sleep(time.Second) // for packets that are on their way
	return &h.record
}

// accident strikes most nodes at once, since a quorum hides what happens to one.
func (h *promotions) accident(r *rand.Rand) {
	var staleUntil []time.Time
	for range promotionClients {
		staleUntil = append(staleUntil, time.Now().Add(time.Duration(r.IntN(2))*addressLag))
	}
	for _, addr := range h.addrs {
		p := h.pairs[addr]
		what := pick(r, []string{"promotion", "promotion", "promotion", "promotion", "lag", "FLUSHALL", "restart"})
		h.log("node", "%s: %s", addr, what)
		h.count(what)
		switch what {
		case "promotion":
			p.Promote(staleUntil)
		case "lag":
			p.Lag()
		case "FLUSHALL":
			p.Master().Store((*sim.Store).Flush)
		case "restart":
			p.Master().Stop()
			p.Master().Start((*sim.Store).Forget)
		}
	}
}

// runProcess takes the lock a few times, with a Locker that knows nothing of the past.
func (h *promotions) runProcess(ctx context.Context, r *rand.Rand, client int) {
	l, err := newLocker(h.addrs, redlock.WithTTL(promotionTTL), redlock.WithFailoverGuard(h.guard),
		redlock.WithNodeTimeout(200*time.Millisecond), redlock.WithFencing(true), redlock.WithAutoRenew(true),
		redlock.WithDialer(func(ctx context.Context, _, addr string) (net.Conn, error) { return h.pairs[addr].Dial(ctx, client) }))
	if err != nil {
		panic(err)
	}
	defer func() { _ = l.Close() }()
	h.count("new process")
	for range 1 + r.IntN(4) {
		var role []redlock.LockOption
		if r.IntN(3) == 0 {
			role = asReader
		}
		k, err := l.Acquire(ctx, "a", role...)
		if err != nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		h.acquired(client, k)
		select {
		case <-k.Done():
		case <-time.After(between(r, time.Millisecond, 8*time.Second)):
		}
		h.log("client", "%d released: %v", client+1, k.Release(context.WithoutCancel(ctx)))
	}
}

// The holder uses all that promises 2 and 10 allow. Its clock is as slow as A1 admits, and the old master's
// is half the guard ahead. Its address lags for two seconds, and it takes its lock on the old master in the
// last moment of its proof.
func TestThePauseCoversClocksAtTheirLimit(t *testing.T) {
	const slow = 1 - redlock.DefaultDriftFactor
	for _, guard := range []time.Duration{1200 * time.Millisecond, 10 * time.Second, time.Minute} {
		for phase := time.Duration(0); phase < time.Second; phase += 100 * time.Millisecond { // Numbers restart from whole seconds.
			synctest.Test(t, func(t *testing.T) {
				cluster := sim.NewCluster(1, 1)
				pair := cluster.NewPair(0)
				cluster.SetSteady()
				locker := func(client int, rate float64) *redlock.Locker {
					l, err := newLocker(cluster.Addrs(), harness.WithClock(harness.RatedClock{Clock: clock.System(), Rate: rate}),
						redlock.WithFailoverGuard(guard), redlock.WithTTL(guard), redlock.WithMinHold(guard), redlock.WithFencing(true),
						redlock.WithDialer(func(ctx context.Context, _, _ string) (net.Conn, error) { return pair.Dial(ctx, client) }))
					require.NoError(t, err)
					t.Cleanup(func() { _ = l.Close() })
					return l
				}
				holder, rival := locker(0, slow), locker(1, 1)
				pair.Master().Store(func(s *sim.Store) { s.SetClock(guard/2 - time.Millisecond) })
				_, err := holder.Acquire(t.Context(), "first pause", harness.RenewedOnRequest)
				require.NoError(t, err)
				time.Sleep(phase)

				pair.Promote([]time.Time{time.Now().Add(addressLag)})
				pair.Master().Store(func(s *sim.Store) { s.SetClock(0) })
				var successor *redlock.Lock
				var waiting sync.WaitGroup
				waiting.Go(func() { successor, _ = rival.Acquire(t.Context(), "a") })
				time.Sleep(addressLag - 10*time.Millisecond)
				proof, err := holder.TryAcquire(t.Context(), "last proof", harness.RenewedOnRequest)
				require.NoError(t, err)
				go func() { _ = proof.Release(t.Context()) }() // A held lock would cause proofs of its own.
				time.Sleep(1170 * time.Millisecond)            // 0.98 s by its clock
				began := time.Now()
				last, err := holder.TryAcquire(t.Context(), "a", harness.RenewedOnRequest)
				require.NoError(t, err)

				waiting.Wait()
				require.NotNil(t, successor)
				require.Zero(t, last.Validity(), "two holders")
				require.Greater(t, time.Since(began), guard, "the minimum hold, by the new master's clock")
				require.Greater(t, successor.FencingToken(), last.FencingToken())
				require.NoError(t, errors.Join(holder.Close(), rival.Close()))
				time.Sleep(time.Second) // for packets that are on their way
			})
		}
	}
}
