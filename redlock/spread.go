package redlock

import (
	"math/rand/v2"
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
)

// spreading brings a held lock to the nodes that lack its keys, without waiting for a renewal. The
// winner of a race often has a bare quorum, and would lose the lock with any one of these nodes.
// The keys of the losers are gone a moment later, and so are those that waiters set on a node that
// has restarted.
//
// Each round is a [lease.Lease.Check], which prolongs nothing. So it also suits a lock that is not
// renewed, or that another process has resumed. The lock's mutex guards the fields.
type spreading struct {
	timer   *time.Timer // set while a round is scheduled
	lacking lease.Set   // the nodes that lacked the keys after the last step
	rounds  int         // sent since a node last joined that set
	skipped int         // rounds in a row for which the nodes were not ready
}

const (
	// spreadDelay is the least backoff. A lock that is released sooner costs no extra command.
	spreadDelay = 50 * time.Millisecond
	// spreadRounds bounds the cost of a stray key. After so many rounds, only renewals try again.
	spreadRounds = 16
)

// backoff returns the delay before the next round, with jitter. It doubles up to a limit that lets
// all rounds fit into a TTL. While nodes are down it grows to the interval of renewals, so that a
// node that returns does not get all locks at once.
func (s *spreading) backoff(ttl time.Duration) time.Duration {
	limit := ttl / (2 * spreadRounds)
	if s.skipped > 1 {
		limit = ttl / 4
	}
	delay := max(min(spreadDelay<<min(s.rounds+s.skipped, spreadRounds), limit), spreadDelay)
	return delay + rand.N(delay/2)
}

// scheduleSpreadLocked keeps a round scheduled for as long as one is needed.
func (k *Lock) scheduleSpreadLocked() {
	s := &k.spread
	var lacking lease.Set
	if k.held {
		lacking = k.lease.Lacking()
	}
	if lacking == 0 || lacking&^s.lacking != 0 {
		if s.timer != nil {
			s.timer.Stop()
		}
		*s = spreading{}
	}
	s.lacking = lacking
	if lacking == 0 || s.timer != nil || s.rounds >= spreadRounds {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(s.backoff(k.lease.TTL), func() {
		k.step(func(now time.Duration) {
			if k.held && s.timer == timer { // Stop may have come too late.
				s.timer = nil
				k.spreadLocked(now)
			}
		})
	})
	s.timer = timer
}

// spreadLocked sends a round, if the nodes are ready for one.
func (k *Lock) spreadLocked(now time.Duration) {
	ready := k.readyNodesLocked()
	if !k.canSpreadLocked(ready) {
		k.spread.skipped++
		return
	}
	k.spread.rounds++
	k.spread.skipped = 0
	k.checkLocked(now, ready)
}

// canSpreadLocked reports whether a quorum is ready, of which some nodes have the keys and some
// lack them. A renewal that is under way does the work of a round.
func (k *Lock) canSpreadLocked(ready lease.Set) bool {
	if k.renewal != nil && !k.renewal.settled {
		return false
	}
	lacking := k.spread.lacking
	return ready&lacking != 0 && ready&^lacking != 0 && ready.Len() >= lease.Quorum(k.lease.Size)
}
