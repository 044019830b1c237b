// Package semaphore limits how many processes do something at once.
//
//	err := semaphore.Do(ctx, locker, "exports", 3, func(ctx context.Context, permit *redlock.Lock) error {
//		return export(ctx) // on three replicas at most
//	})
//
// A permit is an ordinary lock: exports/1, exports/2 or exports/3. So it has the guarantees of a lock, and
// package redlock/admin shows who holds which.
package semaphore

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/redquorum/go-redlock/internal/lockctx"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
)

// MaxPermits bounds the number of permits: whoever waits does so for all of them.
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
// node timeout.
func Do(ctx context.Context, locker *redlock.Locker, name string, permits int, fn func(ctx context.Context, permit *redlock.Lock) error, opts ...redlock.LockOption) error {
	if name == "" {
		return fmt.Errorf("%w: empty name", redlock.ErrConfig)
	}
	if permits < 1 || permits > MaxPermits {
		return fmt.Errorf("%w: %d permits: not between 1 and %d", redlock.ErrConfig, permits, MaxPermits)
	}
	return locker.DoWith(ctx, func(ctx context.Context, opts ...redlock.LockOption) (*redlock.Lock, error) {
		opts = append(opts, redlock.WithMinHold(0)) // acquire may get more permits than it needs
		return acquire(ctx, locker, name, permits, opts)
	}, fn, opts...)
}

// acquire tries one permit, unless others want it. If it does not get that, it waits for all of them, and keeps the
// first that it gets. Its places in their queues depend on how long it has waited. So whichever is released first goes
// to whoever has waited longest, as if there were one queue.
func acquire(ctx context.Context, locker *redlock.Locker, name string, permits int, opts []redlock.LockOption) (*redlock.Lock, error) {
	permit := func(i int) string { return fmt.Sprintf("%s/%d", name, i+1) }
	var won *redlock.Lock
	first := permit(rand.N(permits))
	if !node.SetOf(locker).Locks.Contended(first) {
		if lock, err := locker.TryAcquire(ctx, first, opts...); err == nil {
			return lock, nil
		}
	}
	ctx, stop := lockctx.WithCancelCause(ctx)
	defer stop(nil)
	type result struct {
		lock *redlock.Lock
		err  error
	}
	results := make(chan result)
	for i := range permits {
		go func() {
			lock, err := locker.Acquire(ctx, permit(i), opts...)
			results <- result{lock, err}
		}()
	}
	var failed error
	for range permits {
		switch r := <-results; {
		case r.err != nil:
			failed = r.err // The last one counts: a wait for the caller's own permit fails at once.
		case won == nil:
			won = r.lock
			stop(nil)
		default:
			_ = r.lock.Release(ctx) // does not wait: ctx has ended
		}
	}
	if won != nil {
		return won, nil
	}
	return nil, failed
}
