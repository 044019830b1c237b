package waiting

import (
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// This file has the rule older. With a zero [Older], [Queues] goes by its other rules alone.

const (
	olderFor   = maxBackoff           // how long a process reckons with older waiters after it has last seen one
	olderDoubt = 3 * time.Millisecond // the longest doubt after the call of a node that has older waiters
)

// Older is what a process has seen of the waiters for a key that queue at one node only, as those of
// 0.15.0 and earlier do. It outlasts a wait, because a join can miss such a waiter, or hear of it too late.
type Older struct {
	needs  [lease.MaxNodes]time.Duration // for each node, how long its slowest such waiter needs to come
	seenAt time.Duration
}

// Note takes the rivals that a node has named, and reports whether one of them is an older waiter.
func (o *Older) Note(node int, rivals []scripts.Rival, now time.Duration) (seen bool) {
	for _, rival := range rivals {
		if rival.AtOneNode {
			o.needs[node] = max(o.needs[node], min(rival.Needs, maxBackoff))
			o.seenAt = now
			seen = true
		}
	}
	return seen
}

// IsStale reports whether the older waiters have probably gone.
func (o *Older) IsStale(now time.Duration) bool { return now-o.seenAt >= olderFor }

// olderMayNeed returns for how long a node that has not called may be waiting for an older waiter, or 0.
func (j *join) olderMayNeed() (longest time.Duration) {
	for node := range (lease.Everywhere &^ (j.called | j.failed)).All {
		longest = max(longest, j.older.needs[node])
	}
	return longest
}

// doubtAmongOlder returns the doubt, which is short once a node with older waiters has called. That
// node knows all waiters, and an older holder may call nowhere else.
func (j *join) doubtAmongOlder() time.Duration {
	for node := range j.called.All {
		if j.older.needs[node] > 0 {
			return min(j.doubt, olderDoubt)
		}
	}
	return j.doubt
}

// aheadAmongOlder returns the waiter's place at the nodes that have older waiters. If it took itself for
// the head, as the other nodes say, it would pass those waiters.
func (j *join) aheadAmongOlder() (ahead int) {
	for node := range (lease.Everywhere &^ j.failed).All {
		switch {
		case j.older.needs[node] == 0:
		case j.replied.Has(node):
			ahead = max(ahead, j.replies[node].Before)
		default:
			ahead = max(ahead, 1) // Only its reply can show that none of them is ahead.
		}
	}
	return ahead
}
