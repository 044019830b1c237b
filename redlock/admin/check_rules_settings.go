package admin

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/node/survey"
)

// These rules hold the clients' settings against each other, and against the time that a failover takes.
// All their findings are infos: none endangers exclusion, and each call can override a TTL or a tolerance.

// inSafeOrder is part of each fix that lengthens a guard. In another order, one client's TTL can exceed
// another's guard, and a lock can get two holders.
const inSafeOrder = "take the steps of " + manual + "operations.md#setting-up-nodes"

// A failoverTime says for how long a failover of one list stops locks. It is zero if nothing shows that.
type failoverTime struct {
	known    time.Duration // what the witnesses' timeout or the failover delay shows
	allowed  time.Duration // what advice allows for, which includes a promotion that nothing shows
	stopsAll bool          // the list has no other nodes, which could grant locks meanwhile
}

// failoverOf ignores the default failover delay, because a server that has it may never fail over. But
// Sentinels always count, since they may not have found the replicas yet.
func failoverOf(servers []*server) failoverTime {
	f := failoverTime{stopsAll: servers[0].votes == 1}
	for _, n := range servers {
		if d, ok := n.crew.delay(); d.wait > 0 && (ok || n.crew.Failover == survey.BySentinels) {
			f.known = max(f.known, d.failover())
			f.allowed = max(f.allowed, d.failover())
		} else if delay := n.config.Node.FailoverDelay; delay > 0 && n.trustsAddress() {
			f.known = max(f.known, delay)
			f.allowed = max(f.allowed, delay+outage.SlowPromotion)
		}
	}
	return f
}

func (f failoverTime) outlastsHolder(ttl time.Duration) bool { return outage.Survived(ttl) < f.known }

func (f failoverTime) outlastsWaiter(tolerance time.Duration) bool {
	return f.stopsAll && outage.Outwaited(tolerance) < f.known
}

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
