package redlock_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestShutdownLetsTheWorkInDoFinishUnderItsLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		result := make(chan error, 1)
		go func() {
			result <- l.Do(t.Context(), job, func(ctx context.Context, k *redlock.Lock) error {
				<-ctx.Done()
				requireOutcome(t, context.Cause(ctx), redlock.ErrClosed)
				time.Sleep(time.Minute) // the lock is renewed
				assert.Positive(t, k.Validity())
				ctx = context.WithoutCancel(ctx)
				another, _ := l.TryAcquire(ctx, "another")
				assert.NotNil(t, another, "it may still lock")
				assert.ErrorIs(t, l.Do(ctx, "a new one", nil), redlock.ErrClosed)
				return errTest
			})
		}()
		time.Sleep(time.Second)
		require.InDelta(t, time.Minute, took(func() { require.NoError(t, l.Shutdown(t.Context())) }), float64(time.Millisecond))
		require.Equal(t, errTest, <-result, "the lock was neither lost nor cut short")
		requireFree(t, c, job)
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrClosed)
		require.NoError(t, l.Shutdown(t.Context()), "once more")
	})
}

func TestShutdownEndsTheWaitingForALock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		foreign(c, upTo(3)...)
		result := make(chan error, 1)
		go func() { result <- l.Do(t.Context(), job, nil) }()
		time.Sleep(time.Second)
		require.Less(t, took(func() { require.NoError(t, l.Shutdown(t.Context())) }), 10*time.Millisecond)
		require.Equal(t, redlock.ErrClosed, <-result)
	})
}

func TestShutdownClosesWhenItsContextEnds(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		result := make(chan error, 1)
		go func() {
			result <- l.Do(t.Context(), job, func(_ context.Context, k *redlock.Lock) error {
				<-k.Done() // it does not look at its context
				return nil
			})
		}()
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var err error
		require.InDelta(t, time.Minute, took(func() { err = l.Shutdown(ctx) }), float64(time.Millisecond))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		requireShape(t, err)
		requireOutcome(t, <-result, redlock.ErrClosed)
		requireFree(t, c, job)
	})
}

// The Shutdown of an HTTP server may have used up the context.
func TestShutdownWithAnEndedContextFailsOnlyWhileWorkIsRunning(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		c := newCluster(t, 1)
		require.NoError(t, newLocker(t, c).Shutdown(ended))

		l := newLocker(t, c)
		result := make(chan error, 1)
		go func() {
			result <- l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
				time.Sleep(time.Minute)
				return nil
			})
		}()
		time.Sleep(time.Second)
		for range 2 {
			require.ErrorIs(t, l.Shutdown(ended), context.Canceled)
		}
		requireOutcome(t, <-result, redlock.ErrClosed)
		require.NoError(t, l.Shutdown(ended))
	})
}

// busyLocker returns a Locker with more calls of Do than its node can release in four node timeouts.
func busyLocker(t *testing.T, opts ...redlock.LockOption) (*redlock.Locker, *redlocktest.Node) {
	t.Helper()
	const locks = 700
	c := newCluster(t, 1)
	var throttled atomic.Bool
	l := newLocker(t, c, redlock.WithTTL(time.Hour), withHooks(c.Dial, func(conn *hookedConn, _ string) {
		conn.read = func(p []byte) (int, error) {
			if throttled.Load() {
				time.Sleep(time.Millisecond)
			}
			return conn.Conn.Read(p[:1])
		}
	}))
	work := func(ctx context.Context, _ *redlock.Lock) error { <-ctx.Done(); return nil }
	for i := range locks {
		go func() { assert.NoError(t, l.Do(t.Context(), fmt.Sprint(job, i), work, opts...)) }()
		synctest.Wait()
	}
	require.Len(t, c.Node(0).Keys(), locks)
	throttled.Store(true)
	return l, c.Node(0)
}

func TestShutdownLeavesNoKeysOnASlowNodeHoweverManyLocksThereAre(t *testing.T) {
	for _, minHold := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			l, node := busyLocker(t, redlock.WithMinHold(minHold))
			l.ExhaustLeftovers(0)
			require.NoError(t, l.Shutdown(t.Context()))
			time.Sleep(2 * minHold)
			require.Empty(t, node.Keys())
		})
	}
}

func TestTheContextOfShutdownBoundsTheCleanup(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l, _ := busyLocker(t)
		ctx, cancel := context.WithTimeout(t.Context(), 2*redlock.DefaultNodeTimeout)
		defer cancel()
		require.InDelta(t, 4*redlock.DefaultNodeTimeout, took(func() { _ = l.Shutdown(ctx) }), float64(10*time.Millisecond))
	})
}

func TestShutdownGivesUpOnANodeThatStopsMakingProgress(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const stopsAfter = 3 * redlock.DefaultNodeTimeout
		l, node := busyLocker(t)
		time.AfterFunc(stopsAfter, node.Stop)
		elapsed := took(func() { require.NoError(t, l.Shutdown(t.Context())) })
		require.Greater(t, elapsed, stopsAfter+redlock.DefaultNodeTimeout)
		require.Less(t, elapsed, stopsAfter+3*redlock.DefaultNodeTimeout)
	})
}
