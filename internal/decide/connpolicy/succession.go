package connpolicy

import "time"

// Without a failover delay from the user, the address of a single node has two. It may take [PromotionDelay] to
// switch to a promoted replica, and [DefaultDelay] to switch to any other server. So a server that was never
// promoted pays nothing for a slow failover.

// PromotionDelay allows for a host name that is cached.
const PromotionDelay = 20 * time.Second

// PromotionPause is by how much a promoted server pauses longer. That makes it the guard's length plus 28 s, which
// outlasts the 21 s for which clients can use the old master, with a third for drift.
const PromotionPause = 20 * time.Second

// A Tenure is the time of one server as a master. A restart or a promotion begins another.
type Tenure struct {
	Server  uint64 // Server is 0 if the server hides its run id.
	History uint64
}

// A Promise is what a lock has from its node: the master of a tenure keeps its keys until some time.
type Promise struct {
	Tenure Tenure
	Until  time.Duration
}

// Headroom returns for how long a promise must still last when its holder reaches the next master, if the lock
// is to go on there. Its key on the old master then outlasts the clients of that server.
//
// Keys that linger need none, except after a promotion. Their lingering is then the margin for a second one.
func Headroom(lingers, promoted bool) time.Duration {
	switch {
	case promoted:
		return overlap(PromotionDelay)
	case lingers:
		return 0
	}
	return overlap(DefaultDelay)
}

// Absence returns for how long an address must stay away from a master before another can have granted a
// lock. That is the pause under a guard of that length, less the time for leaving the master. A longer
// guard counts as the default one, because the other clients of a key prefix may have that.
func Absence(guard time.Duration) time.Duration {
	const byDefault = 10 * time.Second
	return Guards{Failover: min(guard, byDefault)}.LongestPause() - overlap(DefaultDelay)
}
