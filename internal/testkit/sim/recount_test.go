package sim_test

import (
	"testing"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
)

// The count that the guard has stored survives a restart with data, and reaches a replica. The new server
// counts from 0, and so can come to the same number by evicting a lock. Only renewals reach it in between.
func TestAnEvictionIsNoticedThoughANewServerReachesTheStoredCount(t *testing.T) {
	for _, o := range []ordeal{
		{"a restart with data", underFailoverGuard, 1, func(s *site) { s.restart(0, 0, false) }},
		{"a promotion", underFailoverGuard, 1, func(s *site) { s.replace(0, 0) }},
	} {
		t.Run(o.String(), func(t *testing.T) {
			s := newSearch(t, 8, func(seed uint64) *record { return playRecount(seed, o) })
			s.require(t, s.run(t))
		})
	}
}

func playRecount(seed uint64, o ordeal) *record {
	s := newSite(seed, o.guard, o.nodes)
	s.cluster.SetSteady()
	holder, rival := s.join(holdingClient), s.join(rivalClient)
	s.master(0).Store(func(store *sim.Store) { store.Set("cached", "page", 0) })
	s.evict(0, "cached")
	s.try(holdingClient, holder) // That stores the count, and begins its pause.
	time.Sleep(o.guard.pause + time.Second)
	s.hold(holdingClient, holder)

	o.play(s)
	time.Sleep(o.guard.pause + between(s.random, 2*time.Second, siteGuard))

	s.evict(0, siteLock)
	s.try(rivalClient, rival)
	return s.end()
}
