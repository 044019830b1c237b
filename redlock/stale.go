package redlock

import (
	"context"

	"github.com/redquorum/go-redlock/internal/lease"
)

// attempt tries once to get the lock. If it fails because connections were stale, it does not count,
// and is made again on the new ones. A pool repeats other commands itself, but an acquisition needs a
// new token: the lost command may still be executed, and is cleaned up like any other in doubt.
func (l *Locker) attempt(ctx context.Context, t *target) (*Lock, *miss) {
	k, m := l.attemptWithToken(ctx, t)
	if m != nil && k != nil && k.attempt.lostToStaleConnections() && ctx.Err() == nil && !l.isClosed() {
		k, m = l.attemptWithToken(ctx, t)
	}
	if m != nil {
		return nil, m
	}
	return k, nil
}

// lostToStaleConnections reports whether votes were lost that new connections might bring, and
// whether they could change the outcome.
func (r *request) lostToStaleConnections() bool {
	r.lock.mu.Lock()
	defer r.lock.mu.Unlock()
	return r.stale && !r.tallyLocked().Denied()
}

// mayHaveDeletedLocked reports whether a release that found no keys was sent twice to a server that
// had them. The first copy may have deleted them, so the reply is no sign of a lost lock. That server
// is the one that has promised the keys, or a successor that both copies have reached.
func (r *request) mayHaveDeletedLocked(node int, a answer) bool {
	deletes := r.command.Op == lease.Release && r.command.TTL == 0
	n := &r.lock.lease.Nodes[node]
	return deletes && a.stale && a.Result == lease.Missing && n.Until > 0 &&
		(n.Server == a.Server || !r.lock.locker.checker.replacedSince(r.began))
}
