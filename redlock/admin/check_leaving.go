package admin

import (
	"time"

	"github.com/redquorum/go-redlock/internal/config"
)

// This file has the advice about the previous list of a move. Its findings keep their levels, because
// the risks are real until the last client without the new list has ended.

const (
	finishMove = "finish the move soon; if the new list is safe, this risk ends with the last client that lacks it, and with that client's locks"
	keepCache  = "finish the move soon; unless the new list has this server too, leave its eviction as it is, " +
		"except that volatile-ttl, which evicts locks first, must become volatile-lru before you deploy"
	inheritedGuard = "pass --previous-failover-guard 0 --previous-restart-guard 0 if the clients of the previous list have no guard, " +
		"because it inherits those of the new list; otherwise, "
)

// unlessLeaving returns a fix that makes a node safe to stay on, or else the advice for the previous list.
// A new guard there would pause all locks, and would protect nothing from the clients that lack it.
func (c *crew) unlessLeaving(fix string) string {
	if c.leaving {
		return finishMove
	}
	return fix
}

// unlessLeavingCache returns a fix that turns eviction off, or else the advice for the previous list. A
// full cache without eviction would refuse its program's writes.
func (c *crew) unlessLeavingCache(fix string) string {
	if c.leaving {
		return keepCache
	}
	return fix
}

// leavesUnguarded reports whether the node belongs to a previous list without the failover guard.
func (c *crew) leavesUnguarded() bool { return c.leaving && !c.guarded }

// unlessLeavingUnguarded returns a fix that lengthens the TTL, or else the advice to finish the move. A
// TTL that outlasts a failover of the previous list would also need a longer guard on the new list.
func (c *crew) unlessLeavingUnguarded(fix string) string {
	if c.leavesUnguarded() {
		return "finish the move soon"
	}
	return fix
}

// fixRefusedGuard returns the advice for a server on which a guard cannot work. On the previous list,
// the likeliest cause is a guard that was meant for the new list.
func (c *crew) fixRefusedGuard(fix string) string {
	if c.leaving && !c.byDefault {
		return inheritedGuard + fix
	}
	return c.orWayOut(fix)
}

// previousRejects reports whether there is a previous list with a guard that is too short for a TTL.
func previousRejects(previous *config.Locker, ttl time.Duration) bool {
	return previous != nil && previous.TTLLimit() > 0 && previous.TTLLimit() < ttl
}

// flagsToKeep returns the flags that keep the previous list from inheriting advised settings. A value in
// which the lists differ needs none, because the previous list then has its own already.
func flagsToKeep(previous *config.Locker, current, advised sharedSettings) (flags []string) {
	if previous.Guard == config.DefaultGuard {
		return nil // A length of 0 would turn it off.
	}
	if kept := previous.ExplicitGuards().Failover; kept == current.failoverGuard && kept != advised.failoverGuard {
		flags = append(flags, failoverGuard.spell(kept).previousFlag())
	}
	if kept := previous.ExplicitGuards().Restart; kept == current.restartGuard && kept != advised.restartGuard {
		flags = append(flags, restartGuard.spell(kept).previousFlag())
	}
	return flags
}
