package redlock

import (
	"container/list"
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/pool"
)

// checking is what a lock knows about its checks. A check asks the nodes whether they still have the
// keys, and prolongs nothing: see [lease.Lease.Check]. The Locker's [checker] sends checks to find a
// loss, and [spreading] to bring the lock to more nodes. The lock's mutex guards the fields.
type checking struct {
	place  *list.Element // in the checker's queue; nil unless the lock waits for a turn
	turnAt time.Duration // when it had its last turn
	owing  lease.Set     // the nodes that have not answered a check yet
}

// isWatchedLocked reports whether somebody would be told of a loss, through Done or a context. It
// forgets the contexts that it finds to have ended with their parent.
func (k *Lock) isWatchedLocked() bool {
	for done := range k.followers {
		select {
		case <-done:
			delete(k.followers, done)
		default:
			return k.held
		}
	}
	return false
}

// wantsTurnLocked reports whether a timer is to queue the lock for a check when that is due.
func (k *Lock) wantsTurnLocked() bool { return k.isWatchedLocked() && k.check.place == nil }

// checkDueLocked returns when the next check is due. The acquisition and each renewal count as one.
func (k *Lock) checkDueLocked() time.Duration { return max(k.lease.Began, k.check.turnAt) + checkEvery }

// busyNodesLocked returns the nodes that owe this lock a reply.
func (k *Lock) busyNodesLocked() (busy lease.Set) {
	for node := range k.lease.Size {
		if k.underWay[node] > 0 {
			busy |= 1 << node
		}
	}
	return busy
}

// readyNodesLocked returns the nodes that have not failed and owe this lock no reply. Only these get
// a check, so checks do not pile up at a slow node. A ready node need not be connected: a cluster's
// new master is not, until it gets a command.
func (k *Lock) readyNodesLocked() (ready lease.Set) {
	for node, route := range k.routes[:k.lease.Size] {
		if route.Stat().State != pool.Suspect {
			ready |= 1 << node
		}
	}
	return ready &^ k.busyNodesLocked()
}

// checkLocked sends a check to the ready nodes, and returns its request, or nil if it sent nothing.
// The request is not the lock's renewal, so neither Renew nor an observer can take it for one.
func (k *Lock) checkLocked(now time.Duration, ready lease.Set) *request {
	if ready == 0 {
		return nil
	}
	// No two rounds begin at one time, so the check leaves this nanosecond to a renewal.
	c := k.lease.Check(k.beginRoundLocked(now - 1))
	if c.To &= ready; c.To == 0 {
		return nil
	}
	k.check.owing |= c.To
	return k.sendLocked(now, c)
}

// checkAnsweredLocked notes a node's answer to a check.
func (k *Lock) checkAnsweredLocked(r *request, node int) {
	k.check.owing &^= 1 << node
	k.out.check = r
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
