// Package semaphore limits how many processes do something at once.
//
//	err := semaphore.Do(ctx, locker, "exports", 3, func(ctx context.Context, permit *redlock.Lock) error {
//		return export(ctx) // on three replicas at most
//	})
//
// A permit is an ordinary lock: exports/1, exports/2 or exports/3. So it has the guarantees of a lock, and
// package redlock/admin shows who holds which.
//
// Waiters share one queue, and a release wakes the first. The round trips for a permit do not grow
// with the number of permits. On a Redis Cluster, give a large semaphore a hash tag, as in
// "{exports}": a search for free permits then takes one command instead of one for each permit.
package semaphore

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
)

// PermitLimit is the largest number of permits.
const PermitLimit = node.PermitLimit

// MaxPermits is the largest number of permits that earlier versions accept.
//
// Deprecated: Use [PermitLimit].
const MaxPermits = 32

// Do waits for one of the permits of a name, and calls fn while it holds the permit. Otherwise it is
// [redlock.Locker.Do]. An error about permits that others hold describes one of them.
//
// A nested Do takes another permit. If ctx shows that the caller holds all of them, it returns
// ErrTaken at once (see [redlock.Lock.Context]).
//
// If processes disagree on the number of permits, the largest applies. [redlock.WithMinHold] has no effect.
// A fencing number is larger than those of the earlier holders of the same permit only. The observer gets an
// [redlock.AcquireDone] for each permit that was tried.
//
// Callers that come at the same moment can take permits from each other for a few round trips. So with
// [redlock.WithMaxWait](0), Do can return ErrTaken although a permit is free. With a longer limit, Do can exceed it by the
// node timeout. [redlock.WithMaxAttempts] counts rounds of waiting, each of which may try several
// permits. A waiter looks for free permits with backoff, and at least every five seconds.
func Do(ctx context.Context, locker *redlock.Locker, name string, permits int, fn func(ctx context.Context, permit *redlock.Lock) error, opts ...redlock.LockOption) error {
	var passOn func()
	acquire := func(ctx context.Context, opts ...redlock.LockOption) (permit *redlock.Lock, err error) {
		source := node.SetOf(locker).Locks.(node.Permits[*redlock.Lock, redlock.LockOption])
		permit, passOn, err = source.AcquirePermit(ctx, name, permits, opts...)
		return permit, err
	}
	// The hand-over is part of the work, so that Shutdown waits for it.
	return locker.DoWith(ctx, acquire, func(ctx context.Context, permit *redlock.Lock) error {
		var passed atomic.Bool
		handOver := func() {
			_ = permit.Release(context.WithoutCancel(ctx)) // DoWith gets the same result, and reports it.
			if !passed.Swap(true) {
				passOn()
			}
		}
		defer handOver()
		defer context.AfterFunc(ctx, func() {
			if errors.Is(permit.Err(), redlock.ErrReleased) { // fn has released the permit early.
				handOver()
			}
		})()
		return fn(ctx, permit)
	}, opts...)
}
