package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

func TestTheFailoverDelayCoversASlowName(t *testing.T) {
	s := newSearch(t, 160, func(seed uint64) *record { return playSlowName(seed, withDelay(1)) })
	s.require(t, s.run(t))
	if isBroad() {
		for _, use := range slowNameUses {
			require.Greater(t, s.counts[string(use)], s.counts["histories"], use)
		}
	}
}

func TestAFailoverDelayThatIsTooShortIsFoundOut(t *testing.T) {
	s := newControl(t, 400, func(seed uint64) *record { return playSlowName(seed, withDelay(0.5)) })
	require.NotNil(t, s.run(t))
}

func TestAnAddressHas20SecondsToReachAPromotedReplica(t *testing.T) {
	s := newSearch(t, 96, func(seed uint64) *record { return playSlowName(seed, withoutDelay(20*time.Second)) })
	s.require(t, s.run(t))
	if isBroad() {
		for _, use := range slowNameUses {
			require.Greater(t, s.counts[string(use)], s.counts["histories"], use)
		}
	}
}

func TestAnAddressThatTakesLongerIsFoundOut(t *testing.T) {
	s := newControl(t, 400, func(seed uint64) *record { return playSlowName(seed, withoutDelay(40*time.Second)) })
	require.NotNil(t, s.run(t))
}

// A nameSetup says how slow a name is, and what its clients know of that.
type nameSetup struct {
	guard, lag [2]time.Duration // the least and the most
	share      float64          // The clients' failover delay is at least this share of the lag, or else is not set.
}

func withDelay(share float64) nameSetup {
	return nameSetup{[2]time.Duration{2 * time.Second, 20 * time.Second}, [2]time.Duration{4 * time.Second, 30 * time.Second}, share}
}

// withoutDelay has guards on both sides of the TTL with which a lock has the headroom to go on.
func withoutDelay(lag time.Duration) nameSetup {
	return nameSetup{guard: [2]time.Duration{2 * time.Second, 45 * time.Second}, lag: [2]time.Duration{lag * 3 / 4, lag}}
}

// A lockUse is a way to use a lock that the guard accepts.
type lockUse string

const (
	useRenewed lockUse = "renewed"
	useLate    lockUse = "renewed late"
	useReader  lockUse = "read"
	useResumed lockUse = "resumed"
	useMinHold lockUse = "kept"
	useOnce    lockUse = "run once"
	useExpired lockUse = "left to expire"
)

var slowNameUses = []lockUse{useRenewed, useLate, useReader, useResumed, useMinHold, useOnce, useExpired}

// slowName is the history of one failover by DNS, after which the old master still takes writes.
type slowName struct {
	record
	guard   time.Duration
	lag     time.Duration // for how long the name leads to either server
	lockers []*redlock.Locker

	locks     map[*redlock.Lock]bool // guarded by mu
	keptUntil map[string]time.Time   // the end of each name's minimum hold or window; guarded by mu
}

func playSlowName(seed uint64, setup nameSetup) *record {
	const clients, names = 3, 4
	r := rand.New(rand.NewPCG(seed, 0))
	h := &slowName{
		record: newRecord(seed), guard: between(r, setup.guard[0], setup.guard[1]), lag: between(r, setup.lag[0], setup.lag[1]),
		locks: map[*redlock.Lock]bool{}, keptUntil: map[string]time.Time{},
	}
	rate := pick(r, []float64{1, 1 - redlock.DefaultDriftFactor}) // of all clocks but the servers', that of DNS included
	h.title = fmt.Sprintf("guard %v, lag %v, rate %v", h.guard, h.lag, rate)
	lag := time.Duration(float64(h.lag) / rate)
	begins := time.Now().Add(5 * time.Minute) // after the pause of the first use
	cut := begins.Add(between(r, h.guard/2, h.guard))
	moves := cut.Add(between(r, 1, h.guard))

	cluster := sim.NewCluster(1, seed)
	pair := cluster.NewPair(0)
	pair.Show()
	flaps := r.IntN(8) == 0
	for client := range clients {
		partitioned, period := r.IntN(2) == 0, between(r, 300*time.Millisecond, lag/3)
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			// Client 0 gets the new address first, client 1 last, and client 2 in between, or it asks their
			// caches in turn. That pauses both masters, and so would hide most faults if it always happened.
			switch {
			case client == 0 && partitioned && time.Now().After(cut) && time.Now().Before(moves):
				return nil, errors.New("no route to host")
			case client == 2 && flaps:
				return pair.Dial(ctx, int(time.Since(h.origin)/period%2))
			}
			return pair.Dial(ctx, client)
		}
		delay := time.Duration(float64(h.lag) * setup.share * pick(r, []float64{1, 1, 1.5}))
		l, err := newLocker(cluster.Addrs(), redlock.WithFailoverGuard(h.guard), redlock.WithFailoverDelay(delay), redlock.WithTTL(h.guard),
			redlock.WithDialer(dial), harness.WithClock(harness.RatedClock{Clock: clock.System(), Rate: rate}))
		if err != nil {
			panic(err)
		}
		h.lockers = append(h.lockers, l)
	}

	ctx, cancel := context.WithDeadline(context.Background(), moves.Add(2*lag+h.guard))
	defer cancel()
	_, _ = h.lockers[0].TryAcquire(ctx, "first use") // It only begins the pause.
	time.Sleep(time.Until(begins))
	var callers sync.WaitGroup
	for i := range clients * names {
		callers.Go(func() {
			for r := rand.New(rand.NewPCG(seed, uint64(i+1))); doze(ctx, between(r, 1, 3*time.Second)); {
				h.use(ctx, r, h.lockers[i%clients], fmt.Sprint("name", i/clients))
			}
		})
	}
	time.Sleep(time.Until(cut))
	pair.Promote([]time.Time{moves, moves.Add(lag), moves.Add(between(r, 1, lag))})
	h.log("node", "promoted; the name moves in %v", time.Until(moves))
	callers.Wait()
	for _, l := range h.lockers {
		_ = l.Close()
	}
	time.Sleep(time.Second) // for packets that are on their way
	return &h.record
}

// doze sleeps, and reports whether ctx has outlasted that.
func doze(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func (h *slowName) use(ctx context.Context, r *rand.Rand, l *redlock.Locker, name string) {
	use, began := pick(r, slowNameUses), time.Now()
	ttl := min(h.guard, between(r, 500*time.Millisecond, h.guard*3/2))
	work, stop := context.WithTimeout(ctx, between(r, 1, h.guard+h.lag))
	defer stop()
	if use == useOnce {
		window := h.guard*9/10 - time.Second // The guard must also cover the wait.
		_, _ = l.DoOnce(work, name, window, func(ctx context.Context, k *redlock.Lock) error {
			h.granted(k, use)
			h.keep(name, began.Add(window))
			doze(ctx, between(r, 1, 2*window))
			return nil
		}, redlock.WithTTL(ttl))
		return
	}
	opts := []redlock.LockOption{redlock.WithTTL(ttl), redlock.WithShared(use == useReader), redlock.WithAutoRenew(use == useRenewed || use == useReader)}
	if use == useMinHold {
		opts = append(opts, redlock.WithMinHold(h.guard))
	}
	k, err := l.TryAcquire(ctx, name, opts...)
	if err != nil {
		return
	}
	h.granted(k, use)
	if use == useExpired {
		return
	}
	for use != useMinHold && doze(work, max(k.Validity()-between(r, 1, ttl/4), ttl/20)) && k.Validity() > 0 {
		if use == useLate {
			_ = k.Renew(ctx) // Its validity shows the outcome.
		}
		if use == useResumed {
			k = h.resume(ctx, pick(r, h.lockers), k, opts)
		}
	}
	if k.Release(ctx) == nil && use == useMinHold {
		h.keep(name, began.Add(h.guard))
	}
}

// resume returns the lock that the heir has taken over, or else k.
func (h *slowName) resume(ctx context.Context, heir *redlock.Locker, k *redlock.Lock, opts []redlock.LockOption) *redlock.Lock {
	next, err := heir.Resume(ctx, k.Names(), k.Token(), opts...)
	if err != nil {
		return k
	}
	h.mu.Lock()
	delete(h.locks, k)
	h.mu.Unlock()
	h.granted(next, useResumed)
	return next
}

func (h *slowName) keep(name string, until time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keptUntil[name] = until.Add(-5 * time.Millisecond) // Servers count whole milliseconds.
}

// granted looks for an overlap. A lock never becomes valid again, so each overlap begins with a grant.
func (h *slowName) granted(k *redlock.Lock, use lockUse) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts[string(use)]++
	h.logLocked("client", "%s is granted for %v, to be %s", k.Name(), k.Validity(), use)
	if left := time.Until(h.keptUntil[k.Name()]); left > 0 {
		h.violatedLocked("%s was to be kept for %v more", k.Name(), left)
	}
	for other := range h.locks {
		if other.Name() == k.Name() && (!k.Shared() || !other.Shared()) && other.Validity() > 0 {
			h.violatedLocked("two holders of %s: the other for %v more", k.Name(), other.Validity())
		}
	}
	h.locks[k] = true
}
