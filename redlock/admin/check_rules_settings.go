package admin

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/outage"
)

// These rules hold the clients' settings against each other, and against the time that a failover takes.
// All their findings are infos: none endangers exclusion, and each call can override a TTL or a tolerance.

// inSafeOrder is part of each fix that lengthens a guard. In another order, one client's TTL can exceed
// another's guard, and a lock can get two holders.
const inSafeOrder = "take the steps of " + manual + "operations.md#setting-up-nodes"

// shortestGuard returns 0 without a guard.
func shortestGuard(c *config.Locker) (shortest time.Duration) {
	for _, length := range c.GuardLengths() {
		if length > 0 {
			shortest = min(cmp.Or(shortest, length), length)
		}
	}
	return shortest
}

// longestTTL returns the longest TTL that clients with this configuration get, or 0 if nothing limits it.
func longestTTL(c *config.Locker) time.Duration {
	guard := shortestGuard(c)
	if c.Lock.Origins.TTL == config.FromDefault {
		return guard
	}
	return min(c.Lock.TTL, cmp.Or(guard, c.Lock.TTL))
}

func ttlFinding(servers []*server) Finding {
	c := servers[0].config
	guard := shortestGuard(c)
	if c.Lock.Origins.TTL == config.FromDefault || guard == 0 || c.Lock.TTL <= guard {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "ttl",
		Seen:      fmt.Sprintf("the TTL of %v is longer than the guard of %v", c.Lock.TTL, guard),
		Endangers: "availability: every call that keeps this TTL is refused",
		Fix:       "shorten WithTTL (REDLOCK_TTL); or " + inSafeOrder + " to lengthen the guard",
	}
}

func heldLocksFinding(servers []*server) Finding {
	failover, ttl := failoverOf(servers), longestTTL(servers[0].config)
	warned := func(n *server) bool { return n.crew.delayFinding().Seen != "" }
	if ttl == 0 || !failover.outlastsHolder(ttl) || slices.ContainsFunc(servers, warned) {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "failover",
		Seen: fmt.Sprintf("a failover can take %v, but with a TTL of at most %v a held lock survives an outage of %v",
			failover.known, ttl, outage.Survived(ttl)),
		Endangers: "held locks: they can expire during a failover",
		Fix:       inSafeOrder + " to raise WithTTL (REDLOCK_TTL) and any shorter guard to " + spellTTL(outage.TTLToSurvive(failover.allowed)).shell,
	}
}

func toleranceFinding(servers []*server) Finding {
	failover, lock := failoverOf(servers), &servers[0].config.Lock
	if lock.Origins.OutageTolerance == config.FromDefault || !failover.outlastsWaiter(lock.OutageTolerance) {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "tolerance",
		Seen:      fmt.Sprintf("a failover can take %v or a little more, but a waiter gives up after %v", failover.known, lock.OutageTolerance),
		Endangers: "waiters: they can fail during a failover",
		Fix:       fmt.Sprintf("raise WithOutageTolerance (REDLOCK_OUTAGE_TOLERANCE) to %v", outage.ToleranceFor(failover.allowed)),
	}
}
