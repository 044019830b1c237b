package sim_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

const (
	// shortestGap is the least time from the return of one node to the stop of the next.
	shortestGap = 2 * time.Second
	// siteRenewal is the longest time between two renewals of a lock whose TTL is the guard.
	siteRenewal = siteGuard / 3
	// siteValidity is for how long its holder relies on a renewal.
	siteValidity = time.Duration(float64(siteGuard) * (1 - redlock.DefaultDriftFactor))
	// reconnection is how long a holder may need to reach a node that is back, and to set its keys there.
	reconnection = time.Second
)

// An ordeal is what happens to the nodes of a site while the lock is held.
type ordeal struct {
	name  string
	guard guard
	nodes int
	play  func(*site)
}

func (o ordeal) String() string { return o.name + " under the " + o.guard.name }

var ordeals = []ordeal{
	{"three nodes restart in turn", underRestartGuard, 3, func(s *site) { s.restartInTurn(shortestGap) }},
	{"three nodes restart slowly in turn", underFailoverGuard, 3, func(s *site) { s.restartInTurn(secondFailover + shortestGap) }},
	{"three nodes are flushed in turn", underRestartGuard, 3, (*site).flushInTurn},
	{"three nodes evict in turn", underRestartGuard, 3, (*site).evictInTurn},
	{"three nodes evict in turn", underFailoverGuard, 3, (*site).evictInTurn},
	{"the only node restarts", underFailoverGuard, 1, func(s *site) { s.restart(0, s.outageWithin(siteValidity), true) }},
	{"a replica without the lock takes over", underFailoverGuard, 1, func(s *site) { s.replace(0, s.outageWithin(siteValidity)) }},
}

// TestAPauseCostsNoHeldLock holds a renewed lock, whose TTL is the guard, as a writer or as two readers.
// Nodes lose its keys and pause, while rivals keep trying. It is replayed like [TestFencing]. The flag
// -histories counts for each ordeal.
func TestAPauseCostsNoHeldLock(t *testing.T) {
	for _, o := range ordeals {
		t.Run(o.String(), func(t *testing.T) {
			s := newSearch(t, 64, func(seed uint64) *record { return playOrdeal(seed, o) })
			s.require(t, s.run(t))
		})
	}
}

func playOrdeal(seed uint64, o ordeal) *record {
	s := newSite(seed, o.guard, o.nodes)
	for _, p := range s.pairs {
		p.Lag()
	}

	var held []*redlock.Lock
	if s.random.IntN(3) == 0 {
		held = append(held, s.hold(0, s.join(0), asReader...), s.hold(1, s.join(1), asReader...))
	} else {
		held = append(held, s.hold(0, s.join(0)))
	}
	for client := 2; client < 4; client++ {
		l, r := s.join(client), rand.New(rand.NewPCG(seed, uint64(client)))
		s.clients.Go(func() {
			for !endsWithin(s.ctx.Done(), between(r, 0, 3*time.Second)) {
				s.try(client, l)
			}
		})
	}

	time.Sleep(between(s.random, siteRenewal, 2*siteRenewal))
	o.play(s)
	time.Sleep(o.guard.pause + shortestGap) // The rivals get past the last pause.

	for client, k := range held {
		if err := k.Release(context.Background()); err != nil {
			s.violated("client %d has lost its lock: %v", client+1, err)
		}
	}
	return s.end()
}

// restartInTurn restarts each node without its data. Some are back while their promises still run, and
// some later. Half of the gaps are the shortest, since only those need a renewal ahead of its time.
func (s *site) restartInTurn(gap time.Duration) {
	for _, node := range s.random.Perm(len(s.pairs)) {
		s.restart(node, between(s.random, 0, pick(s.random, []time.Duration{time.Second, 2 * siteGuard})), true)
		time.Sleep(gap + pick(s.random, []time.Duration{0, between(s.random, 0, s.guard.pause)}))
	}
}

// evictInTurn makes each node evict the lock and other keys. Only a renewal shows that to the holder, so
// one comes between two evictions.
func (s *site) evictInTurn() {
	for _, node := range s.random.Perm(len(s.pairs)) {
		s.evict(node, append(s.someKeys(node), siteLock)...)
		time.Sleep(siteRenewal + reconnection + between(s.random, 0, siteGuard))
	}
}

// flushInTurn is [site.evictInTurn] for all keys, including the guard's.
func (s *site) flushInTurn() {
	for _, node := range s.random.Perm(len(s.pairs)) {
		s.flush(node)
		time.Sleep(siteRenewal + reconnection + between(s.random, 0, siteGuard))
	}
}

// outageWithin draws an outage after which a holder reaches the node within a limit of its last renewal.
func (s *site) outageWithin(limit time.Duration) time.Duration {
	return between(s.random, 0, limit-siteRenewal-reconnection)
}
