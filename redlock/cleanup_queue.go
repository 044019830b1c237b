package redlock

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/pool"
)

// This file decides when the cleanup releases a leftover again. The pool's window limits what is
// then on the way to the server, and lets renewals go first.

const (
	minCleanupPause = 25 * time.Millisecond
	maxCleanupPause = time.Second
	// maxPauseWhileClosing lets Close see a recovery before its patience ends.
	maxPauseWhileClosing = 100 * time.Millisecond

	// maxRetries bounds the retries in flight to one server, so that renewals find room in its pool.
	maxRetries = 1 << 12
	// retriesPerSuccess is more than one, so that the retries double with each round trip after a recovery.
	retriesPerSuccess = 2
)

// cleanupQueue paces the retries for one server, so that a failed shard does not hold up the others.
// cleanup.mu guards it.
type cleanupQueue struct {
	leftovers int
	lanes     map[refusal.Kind]*lane
	ready     []*leftover // These leftovers are to be released now.
	inFlight  int         // inFlight counts the retries without a result.

	// workingUntil is two node timeouts after the last release that succeeded.
	workingUntil time.Duration
}

// unreached is the kind of the lane for releases that got no reply.
const unreached = refusal.None

// A lane has the leftovers whose release has failed in one way. They share a backoff, so that their
// number does not multiply the load. Each kind of error has its own lane, so that keys which an ACL
// forbids for good do not hold up those that have met a busy moment.
//
// About every second, one leftover of each lane is retried, and two more for each release that
// succeeds on that server. The keys are therefore gone within about a second of its recovery. If the
// server goes on refusing some keys with the same kind of error, as when an ACL is only partly
// corrected, each failed retry of such a key can add a second.
type lane struct {
	waiting []*leftover // These leftovers wait for a retry, oldest first.
	pause   time.Duration
	timer   *time.Timer // timer ends the pause. It runs whenever a leftover waits.
}

func (c *cleanup) queueLocked(server *pool.Pool) *cleanupQueue {
	q := c.queues[server]
	if q == nil {
		node.ForgetClosed(c.queues)
		q = &cleanupQueue{lanes: map[refusal.Kind]*lane{unreached: {}}}
		c.queues[server] = q
	}
	return q
}

// backlogged reports whether a release that was not sent has only found no room: the node is
// healthy, is being connected with calls waiting, or executes releases although its replies are late.
func (q *cleanupQueue) backlogged(s pool.Stat, now time.Duration) bool {
	if s.State == pool.Suspect {
		return s.InFlight+s.Waiting > 0 && now < q.workingUntil
	}
	return s.State == pool.Up || s.Waiting > 0
}

// enterLaneLocked lets a leftover wait behind the others that have failed in the same way.
func (c *cleanup) enterLaneLocked(o *leftover, kind refusal.Kind) {
	q := o.queue
	l := q.lanes[kind]
	if l == nil {
		l = new(lane)
		q.lanes[kind] = l
	}

	l.waiting = append(l.waiting, o)
	if l.timer == nil {
		c.pauseLaneLocked(q, l)
	}
}

// pauseLaneLocked retries one leftover after each pause, until the lane is empty.
func (c *cleanup) pauseLaneLocked(q *cleanupQueue, l *lane) {
	l.pause = min(max(2*l.pause, minCleanupPause), maxCleanupPause)
	if c.empty != nil { // Close is waiting.
		l.pause = min(l.pause, maxPauseWhileClosing)
	}

	l.timer = c.after(l.pause, q, func() {
		l.timer = nil
		if !c.closed && len(l.waiting) > 0 {
			q.admitExpired(l)
			q.admit(l, 1)
			c.pauseLaneLocked(q, l)
		}
	})
}

// admit makes up to n leftovers of a lane ready.
func (q *cleanupQueue) admit(l *lane, n int) {
	n = min(n, len(l.waiting))
	q.ready = append(q.ready, l.waiting[:n]...)
	clear(l.waiting[:n]) // or a lock would stay in memory
	l.waiting = l.waiting[n:]
}

// admitExpired makes those ready that time has overtaken, so that they need not wait for their turn to be forgotten.
func (q *cleanupQueue) admitExpired(l *lane) {
	now := l.waiting[0].lock.locker.now()
	l.waiting = slices.DeleteFunc(l.waiting, func(o *leftover) bool {
		expired := now >= o.expires
		if expired {
			q.ready = append(q.ready, o)
		}
		return expired
	})
}

// replied notes that the server has executed a release, or has refused it. Even a refusal shows that it can be reached.
func (q *cleanupQueue) replied(executed bool) {
	for kind, l := range q.lanes {
		if executed || kind == unreached {
			q.admit(l, retriesPerSuccess)
		}
	}
	q.lanes[unreached].endBackoff()
}

// endBackoffs brings the next retry of each lane forward.
func (q *cleanupQueue) endBackoffs() {
	for _, l := range q.lanes {
		l.endBackoff()
	}
}

func (l *lane) endBackoff() {
	if l.pause > minCleanupPause && l.timer != nil && l.timer.Stop() {
		l.timer.Reset(minCleanupPause)
	}
	l.pause = 0
}

// after changes a queue after a pause, with the mutex held, and then releases what is ready.
// Pauses are random, for many clients may have been cut off at once.
func (c *cleanup) after(pause time.Duration, q *cleanupQueue, change func()) *time.Timer {
	return time.AfterFunc(pause/2+rand.N(pause/2), func() {
		c.mu.Lock()
		change()
		c.mu.Unlock()
		c.next(q)
	})
}

func (c *cleanup) next(queues ...*cleanupQueue) {
	for _, q := range queues {
		for o := c.take(q); o != nil; o = c.take(q) {
			c.release(o)
		}
	}
}

func (c *cleanup) take(q *cleanupQueue) *leftover {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || q.inFlight >= maxRetries || len(q.ready) == 0 {
		return nil
	}

	o := q.ready[0]
	q.ready[0] = nil // or a lock would stay in memory
	q.ready = q.ready[1:]
	q.inFlight++
	return o
}
