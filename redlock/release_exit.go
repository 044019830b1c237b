package redlock

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

// deletionTimeout bounds the wait for a node that has granted a lock, and leaves the call below half a second.
const deletionTimeout = 450 * time.Millisecond

// exitWaits is what a Locker remembers of [Lock.awaitDeletions].
type exitWaits struct {
	released atomic.Bool // A release has waited before.

	// giveUpAt maps a server's pool to the time at which all callers stop waiting for it, so that one which
	// hangs costs them one deletionTimeout together. The entry goes when that server executes a command again.
	giveUpAt sync.Map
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
	// A Locker's first release needs a reply, because a server may refuse it until its side keys have a hash tag.
	needsReply := k.ended != nil && !l.exits.released.Load()
	if r == nil || (r.isCompleteLocked() && !needsReply) {
		return
	}

	await := func(nodes lease.Set, limit time.Duration) {
		r.excused |= ^nodes
		k.mu.Unlock()
		r.awaitRest(ctx, limit)
		k.mu.Lock()
	}

	granted, inFlight := k.mayHaveKeysLocked()
	var end time.Duration
	for node := range (granted & r.votedLocked(VotePending) &^ r.excused).All {
		at, _ := l.exits.giveUpAt.LoadOrStore(l.nodes[node].Server(k.keys[0]), k.now+deletionTimeout)
		end = max(end, at.(time.Duration))
		if at.(time.Duration) <= k.now {
			granted &^= 1 << node
		}
	}

	await(granted|inFlight, restTimeout) // A connection with a grant in flight is not idle, so this is enough for it.
	await(granted, end-l.now())
	if needsReply && ctx.Err() == nil {
		r.excused = 0 // Track has excused the nodes that were written to, but now they must reply.
		await(granted|inFlight, restTimeout)
		l.exits.released.Store(true)
	}
}

// mayHaveKeysLocked returns the nodes that have granted the lock, and those whose grant may be in flight. A
// lost reply counts as a grant, and so does every node for a lock of which only the token was known.
func (k *Lock) mayHaveKeysLocked() (granted, inFlight lease.Set) {
	for node, n := range k.lease.Nodes {
		if n.Had || n.Keys == lease.Late || k.attempt.op != lease.Acquire {
			granted |= 1 << node
		}
	}
	return granted, lease.Set(k.attempt.sentTo.Load()) & k.attempt.votedLocked(VotePending)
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
