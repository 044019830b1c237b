package redlock

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/pool"
)

// deletionTimeout bounds the wait for a node that has granted a lock, and leaves the call below half a second.
const deletionTimeout = 450 * time.Millisecond

// exitWaits is what a Locker remembers of [Lock.awaitDeletions].
type exitWaits struct {
	released atomic.Bool // A release has waited before.
	// A node that has outlasted a wait delays nobody until this time. By then it is suspect, or has recovered.
	skipUntil [lease.MaxNodes]atomic.Int64
}

// awaitDeletions lets the program of an adapter exit without Close. It waits until the deletion has
// been written to each node that has granted the lock, which takes round trips if an idle connection first
// verifies its server. A node that hangs grants nothing, so it delays no later lock.
func (k *Lock) awaitDeletions(ctx context.Context) {
	if !k.config.Compat.AwaitDeletions {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	l, r := k.locker, k.release
	// A cluster refuses a Locker's first release, until its side keys have a hash tag. So that one needs a reply.
	needsReply := k.ended != nil && !l.exits.released.Load()
	if r == nil || r.isCompleteLocked() && !needsReply {
		return
	}
	await := func(nodes lease.Set, limit time.Duration) {
		r.excused |= ^nodes
		k.mu.Unlock()
		r.awaitRest(ctx, limit)
		k.mu.Lock()
	}
	granted, inFlight := k.mayHaveKeysLocked()
	await(granted|inFlight, restTimeout) // A grant that is in flight gets the moment that a goroutine needs to write.
	await(granted, deletionTimeout-restTimeout)
	if ctx.Err() != nil {
		return
	}
	for node := range (r.votedLocked(VotePending) &^ r.excused).All {
		l.exits.skipUntil[node].Store(int64(l.now() + l.config.Node.Timeout))
	}
	if needsReply {
		r.excused = 0
		await(granted|inFlight, restTimeout)
		l.exits.released.Store(true)
	}
}

// mayHaveKeysLocked returns the healthy nodes that have granted the lock, and those whose grant may be in
// flight. Any node may have granted a lock that another process has acquired.
func (k *Lock) mayHaveKeysLocked() (granted, inFlight lease.Set) {
	for node := range k.release.votedLocked(VotePending).All {
		switch {
		case k.routes[node].Stat().State == pool.Suspect, k.now < time.Duration(k.locker.exits.skipUntil[node].Load()):
		case k.lease.Nodes[node].Had, k.attempt.op != lease.Acquire:
			granted |= 1 << node
		case lease.Set(k.attempt.sentTo.Load()).Has(node) && !k.attempt.spared.Has(node):
			inFlight |= 1 << node
		}
	}
	return granted, inFlight
}

// Track makes a request a poolhooks.Tracker. A deletion that is written arrives even if the process exits.
func (r *request) Track(node int, written bool) {
	if !written {
		r.sentTo.Or(1 << node)
	} else if k := r.lock; r.op == lease.Release && k.config.Compat.AwaitDeletions {
		k.mu.Lock()
		defer k.mu.Unlock()
		r.excused |= 1 << node
		r.wakeLocked()
	}
}
