package sim_test

import (
	"context"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

// TestOneHolderThroughEvictions plays histories on one node and on three, in which writers and readers
// with unequal TTLs take one lock. The nodes evict any keys, restart, and under the failover guard are
// replaced by replicas that lag. It is replayed like [TestFencing].
func TestOneHolderThroughEvictions(t *testing.T) {
	for _, g := range []guard{underRestartGuard, underFailoverGuard} {
		t.Run(g.name, func(t *testing.T) {
			s := newSearch(t, 160, func(seed uint64) *record { return playEvictions(seed, g) })
			s.require(t, s.run(t))
			if isBroad() {
				for _, what := range []string{"acquired", "eviction", "start with data", "start without data", "readers overlapped"} {
					require.Greater(t, s.counts[what], s.counts["histories"]/10, what)
				}
			}
		})
	}
}

func TestEvictionsThatAreAcceptedAreFoundOut(t *testing.T) {
	for _, g := range []guard{underRestartGuard, underFailoverGuard} {
		t.Run(g.name, func(t *testing.T) {
			s := newControl(t, 2000, func(seed uint64) *record {
				return playEvictions(seed, g, redlock.WithAcceptEviction(true)).only(regexp.MustCompile("two holders"))
			})
			require.NotNil(t, s.run(t))
		})
	}
}

func playEvictions(seed uint64, g guard, options ...redlock.Option) *record {
	nodes := 3
	if g.name == failoverGuard && seed%2 == 0 { // A single node has no other guard.
		nodes = 1
	}
	return newSite(seed, g, nodes).playAccidents(options...)
}

// playAccidents lets processes with these options compete while things happen to the nodes.
func (s *site) playAccidents(options ...redlock.Option) *record {
	return s.playAccidentsWith(func(r *rand.Rand, client int) { s.runProcess(r, client, options) })
}

// playAccidentsWith is [site.playAccidents] for clients that run some other process again and again.
func (s *site) playAccidentsWith(process func(r *rand.Rand, client int)) *record {
	const clients = 3
	for client := range clients {
		s.clients.Go(func() {
			for r := rand.New(rand.NewPCG(s.seed, uint64(1+client))); s.ctx.Err() == nil; {
				process(r, client)
			}
		})
	}

	// Some accidents come during a pause, and some after it.
	for range 4 {
		time.Sleep(pick(s.random, []time.Duration{0, s.guard.pause}) + between(s.random, addressLag, 6*time.Second))
		for node := range s.pairs {
			s.accident(node, clients)
		}
	}
	time.Sleep(s.guard.pause + 2*time.Second)
	return s.end()
}

// accident makes something happen to a node, or nothing.
func (s *site) accident(node, clients int) {
	switch kind := s.random.IntN(12); kind {
	case 0:
	case 1, 2:
		s.restart(node, 0, kind == 1)
	case 8:
		s.befalls(node, "lag")
		s.pairs[node].Lag()
	case 9, 10:
		s.promote(node, clients)
	case 11:
		s.flush(node)
	default:
		s.evict(node, s.someKeys(node)...)
	}
}

// promote lets the replica take over. Only the failover guard allows the old master to go on meanwhile.
func (s *site) promote(node, clients int) {
	if old := s.master(node); s.guard.name != failoverGuard {
		s.replace(node, 0)
		old.Start(nil) // It is the next replica.
		return
	}

	var staleUntil []time.Time
	for range clients {
		staleUntil = append(staleUntil, time.Now().Add(time.Duration(s.random.IntN(2))*addressLag))
	}
	s.befalls(node, "promotion")
	s.pairs[node].Promote(staleUntil)
}

// runProcess tries for the lock a few times, with a Locker that knows nothing of the past.
func (s *site) runProcess(r *rand.Rand, client int, options []redlock.Option) {
	l := s.join(client, options...)
	defer func() { _ = l.Close() }()
	for range 1 + r.IntN(6) {
		role := []redlock.LockOption{redlock.WithTTL(pick(r, s.guard.ttls)), redlock.WithMaxWait(between(r, 0, time.Second))}
		if s.guard.option == nil { // A holder that does not renew learns of no loss, so only the pause protects it.
			role = append(role, redlock.WithAutoRenew(r.IntN(3) == 0), redlock.WithFencing(!s.unfenced))
		}
		if r.IntN(3) == 0 {
			role = append(role, asReader...)
		}
		if k, err := l.Acquire(s.ctx, siteLock, role...); err == nil {
			s.acquired(client, k)
			endsWithin(s.ctx.Done(), between(r, time.Millisecond, 2*max(siteGuard, slices.Max(s.guard.ttls))))
			s.log("client", "%d released: %v", client+1, k.Release(context.Background()))
		}
		endsWithin(s.ctx.Done(), between(r, 0, 4*time.Second))
	}
}
