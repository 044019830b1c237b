package redlock

import (
	"context"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

// A sweep checks many locks at once, so that each learns of a loss or restores its keys. After the replacement of
// a server, it covers the locks that the former server had. One that hides its run id counts as replaced with
// each new connection. After news from the [lookout], it covers all quiet locks.
//
// A server that is stalled or still a replica is asked again until it can tell.

const (
	// sweepTime is how long a sweep aims to take, since the next server may restart two seconds after the last.
	sweepTime = 500 * time.Millisecond
	// A sweep has as many checks in flight as that takes, within these bounds. More would hold up renewals.
	minSweepBatch, maxSweepBatch = 8, 1024
	// sweepRetry is how soon a sweep returns to the locks that it could not check.
	sweepRetry = 10 * time.Millisecond
)

// sweepState says whether a sweep is running, and whether another must follow.
type sweepState uint8

const (
	noSweep       sweepState = iota
	sweepWanted              // there has been a reason for one after the latest sweep began
	sweepUnderWay            // that sweep covers all reasons so far
)

// serverReplaced asks for a sweep. It does not block, because nodes call it on their own goroutines.
func (c *checker) serverReplaced() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replacedAt = c.locker.now()
	c.wantSweepLocked()
}

// doubt asks for a sweep of all quiet locks.
func (c *checker) doubt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts = true
	c.wantSweepLocked()
}

func (c *checker) wantSweepLocked() {
	if c.sweep == noSweep && c.locker.ops.Enter() {
		go c.keepSweeping()
	}
	c.sweep = sweepWanted
}

// replacedSince reports whether the server of any node has been replaced at that time or later.
func (c *checker) replacedSince(t time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replacedAt >= t
}

// takeSweep returns the state and the field doubts, and notes that the caller starts a sweep if one is
// wanted. Otherwise the sweeping ends, unless it is unfinished.
func (c *checker) takeSweep(unfinished bool) (_ sweepState, doubts bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sweep == sweepWanted {
		c.sweep = sweepUnderWay
		return sweepWanted, c.doubts
	}
	if !unfinished {
		c.sweep, c.doubts = noSweep, false
	}
	return c.sweep, c.doubts
}

// keepSweeping sweeps until no lock is left, or the Locker is closed. A sweep runs to its end before
// the next begins, so that a flapping node cannot keep the last locks from being checked.
func (c *checker) keepSweeping() {
	defer c.locker.ops.Done()
	var left []*Lock
	for pause := time.Duration(0); c.sleep(pause); {
		state, doubts := c.takeSweep(len(left) > 0)
		switch state {
		case noSweep:
			return
		case sweepWanted:
			left, pause = c.locker.heldLocks(), 0
		case sweepUnderWay:
		}

		before := len(left)
		left = c.sweepOnce(left, doubts)
		switch {
		case len(left) == 0:
			pause = 0
		case len(left) < before:
			pause = sweepRetry
		default:
			pause = min(max(2*pause, sweepRetry), checkEvery)
		}
	}
}

// heldLocks returns the quiet locks and all others. Those are renewed, and so have a timer for their deadline.
func (l *Locker) heldLocks() []*Lock {
	quiet, _ := l.lookout.locks(l.now())
	return append(slices.DeleteFunc(l.timers.deadlines.Items(), (*Lock).isQuiet), quiet...)
}

// sweepOnce checks those of the locks that need it, a batch at a time. It returns the ones for which
// the nodes have not said yet whether they have the keys. After a batch of only such locks it returns
// early, with those at the end.
func (c *checker) sweepOnce(locks []*Lock, doubts bool) (open []*Lock) {
	l := c.locker
	end := l.now() + sweepTime
	for size := minSweepBatch; len(locks) > 0 && !l.isClosed(); {
		began := l.now()
		var batch []sweeping
		for ; len(locks) > 0 && len(batch) < size; locks = locks[1:] {
			if answered := locks[0].sweep(doubts); answered != nil {
				batch = append(batch, sweeping{locks[0], answered})
			}
		}

		before := len(open)
		for _, s := range batch {
			if !s.answered() {
				open = append(open, s.lock)
			}
		}
		if len(open)-before == len(batch) {
			return append(locks, open...)
		}

		now := l.now()
		batchesLeft := max((end-now)/max(now-began, 1), 1)
		size = min(max(len(locks)/int(min(batchesLeft, maxSweepBatch)), minSweepBatch), maxSweepBatch)
	}
	return open
}

// sweeping is the part of one lock in a sweep.
type sweeping struct {
	lock     *Lock
	answered func() bool // answered waits for the check, and reports whether the nodes have told enough.
}

// sweep checks the lock, if that is needed and the nodes are ready. It returns [sweeping.answered], or
// nil if the lock needs no check.
func (k *Lock) sweep(doubts bool) func() bool {
	doubts = doubts && k.isQuiet()

	k.mu.Lock()
	now := k.readLocked()
	// A step would report the end of a lock that was left to expire.
	if !k.held || now >= k.deadlineLocked() {
		keptUntil := k.run.keptUntil
		k.mu.Unlock()
		return k.sweepRecord(keptUntil - now)
	}
	defer k.settleAndUnlock(now)

	var replaced lease.Set
	if k.lease.Guarded || k.isWatchedLocked() {
		replaced = k.replacedNodesLocked() | k.unaskedNodesLocked()
	}
	if replaced == 0 && !doubts {
		return nil
	}

	var check *request
	if ready := k.readyNodesLocked(); replaced&ready != 0 || (doubts && k.lease.Lists.Quorum(ready)) {
		check = k.checkLocked(now, ready)
	}
	return func() bool { return check != nil && check.hasTold(replaced, doubts) }
}

// replacedNodesLocked returns the nodes whose server is not known to be the one that has promised
// the keys.
func (k *Lock) replacedNodesLocked() (replaced lease.Set) {
	for i, n := range k.locker.nodes {
		promise := &k.lease.Nodes[i]
		if promise.Until == 0 {
			continue
		}
		if server := n.Server(k.keys[0]).Stat().Identity.Server; server == 0 || server != promise.Server {
			replaced |= 1 << i
		}
	}
	return replaced
}

// hasTold waits for a check, and reports whether these nodes have granted or refused it. With byQuorum, a
// quorum must have done so too.
func (r *request) hasTold(nodes lease.Set, byQuorum bool) bool {
	k := r.lock
	r.awaitRest(context.Background(), k.locker.config.Node.Timeout)

	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.held {
		return k.run.keptUntil == 0 // A lock that has ended needs no answer, but the record of its run does.
	}
	told := r.votedLocked(VoteGranted) | r.votedLocked(VoteRefused)
	return nodes&^told == 0 && (!byQuorum || k.lease.Lists.Quorum(told))
}
