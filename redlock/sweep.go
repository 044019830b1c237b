package redlock

import (
	"context"
	"slices"
	"sync"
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

// sweepReason says which locks a sweep covers, and which nodes must answer for them.
type sweepReason uint8

const (
	forReplacement sweepReason = iota // the locks of a former server, and its successor
	forNews                           // the quiet locks, and any quorum
)

// A sweeper runs the sweeps for one reason, one after another.
type sweeper struct {
	locker *Locker
	reason sweepReason

	mu    sync.Mutex // mu guards state. No other mutex is taken under it but that of a gate.
	state sweepState
}

// sweepable is a [Lock] or a [runRecord].
type sweepable interface {
	// sweep asks the nodes, or returns nil if that is not needed. The function that it returns waits for them,
	// and reports whether they have told enough.
	sweep(sweepReason) func() bool
}

// serverReplaced asks for a sweep. It does not block, because nodes call it on their own goroutines.
func (c *checker) serverReplaced() {
	c.mu.Lock()
	c.replacedAt = c.locker.now()
	c.mu.Unlock()
	c.afterReplacement.want()
}

// replacedSince reports whether the server of any node has been replaced at that time or later.
func (c *checker) replacedSince(t time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replacedAt >= t
}

// want asks for a sweep.
func (s *sweeper) want() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == noSweep && s.locker.ops.Enter() {
		go s.keepSweeping()
	}
	s.state = sweepWanted
}

func (s *sweeper) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state == noSweep
}

// take returns the state, and notes that the caller starts a sweep if one is wanted. Otherwise the
// sweeping ends, unless it is unfinished.
func (s *sweeper) take(unfinished bool) sweepState {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == sweepWanted {
		s.state = sweepUnderWay
		return sweepWanted
	}
	if !unfinished {
		s.state = noSweep
	}
	return s.state
}

// keepSweeping sweeps until no lock is left, or the Locker is closed. A sweep runs to its end before
// the next begins, so that a flapping node cannot keep the last locks from being checked.
func (s *sweeper) keepSweeping() {
	defer s.locker.ops.Done()
	var left []sweepable
	for pause := time.Duration(0); s.locker.checker.sleep(pause); {
		switch s.take(len(left) > 0) {
		case noSweep:
			return
		case sweepWanted:
			left, pause = s.candidates(), 0
		case sweepUnderWay:
		}

		before := len(left)
		left = s.sweepOnce(left)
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

// candidates returns what a sweep may cover. The records come last, because they wait for every node.
func (s *sweeper) candidates() (all []sweepable) {
	locks, records := s.locker.lookout.needy()
	if s.reason == forReplacement { // The other locks are renewed, and so have a timer for their deadline.
		locks = append(slices.DeleteFunc(s.locker.timers.deadlines.Items(), (*Lock).isQuiet), locks...)
	}

	for _, k := range locks {
		all = append(all, k)
	}
	for _, r := range records {
		all = append(all, r)
	}
	return all
}

// sweepOnce checks those of the locks that need it, a batch at a time. It returns the ones for which
// the nodes have not said yet whether they have the keys. After a batch of only such locks it returns
// early, with those at the end.
func (s *sweeper) sweepOnce(locks []sweepable) (open []sweepable) {
	type sweeping struct {
		lock     sweepable
		answered func() bool
	}

	l := s.locker
	end := l.now() + sweepTime
	for size := minSweepBatch; len(locks) > 0 && !l.isClosed(); {
		began := l.now()
		var batch []sweeping
		for ; len(locks) > 0 && len(batch) < size; locks = locks[1:] {
			if answered := locks[0].sweep(s.reason); answered != nil {
				batch = append(batch, sweeping{locks[0], answered})
			}
		}

		before := len(open)
		for _, part := range batch {
			if !part.answered() {
				open = append(open, part.lock)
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

// sweep checks the lock, if that is needed and the nodes are ready.
func (k *Lock) sweep(reason sweepReason) func() bool {
	k.mu.Lock()
	now := k.readLocked()
	// A step would report the end of a lock that was left to expire.
	if !k.held || now >= k.deadlineLocked() {
		k.mu.Unlock()
		return nil
	}
	defer k.settleAndUnlock(now)

	ready := k.readyNodesLocked()
	isEnough, isWorthAsking := k.lease.Lists.Quorum, k.lease.Lists.Quorum(ready)
	if reason == forReplacement {
		replaced := k.replacedNodesLocked() | k.unaskedNodesLocked()
		if replaced == 0 || (!k.lease.Guarded && !k.isWatchedLocked()) {
			return nil
		}
		isEnough, isWorthAsking = func(told lease.Set) bool { return replaced&^told == 0 }, replaced&ready != 0
	}

	var check *request
	if isWorthAsking {
		check = k.checkLocked(now, ready)
	}
	if check == nil {
		return func() bool { return false }
	}
	check.quorumSuffices = reason == forNews
	return func() bool { return check.hasTold(isEnough) }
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

// hasTold waits for a check, and reports whether enough nodes have granted or refused it.
func (r *request) hasTold(isEnough func(lease.Set) bool) bool {
	k := r.lock
	r.awaitRest(context.Background(), k.locker.config.Node.Timeout)

	k.mu.Lock()
	defer k.mu.Unlock()
	return !k.held || isEnough(r.votedLocked(VoteGranted)|r.votedLocked(VoteRefused))
}
