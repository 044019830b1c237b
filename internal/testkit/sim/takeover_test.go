package sim_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// A server that was prepared for its first use, and then takes over an address, has no pause left. So two
// can hold the lock. The first must learn of that, also if the second is gone when it reconnects.
func TestALockIsNotRestoredOnAServerThatHasNotPaused(t *testing.T) {
	s := newSearch(t, 16, playTakeover)
	s.require(t, s.run(t))
}

func playTakeover(seed uint64) *record {
	s := newSite(seed, underRestartGuard, 1)
	time.Sleep(2 * secondFailover) // A single node has the failover guard too.
	s.pairs[0].Lag()
	var role []redlock.LockOption
	if s.random.IntN(2) == 0 {
		role = asReader
	}
	k := s.hold(holdingClient, s.join(holdingClient), role...)
	time.Sleep(between(s.random, 0, siteRenewal))

	s.replace(0, 0)
	s.master(0).Store((*sim.Store).Prepare)
	s.master(0).SetApart(holdingClient, true)
	if err := s.join(rivalClient).Do(s.ctx, siteLock, noWork); err != nil {
		s.violated("the newcomer does not get the lock: %v", err)
	}
	s.master(0).SetApart(holdingClient, false)

	time.Sleep(siteRenewal + reconnection)
	if err := k.Release(context.Background()); !errors.Is(err, redlock.ErrLost) {
		s.violated("the holder is not told that another has had its lock: %v", outcome{err})
	}
	return s.end()
}
