package redlock_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// besideAStrayKey runs a test on three nodes. The one with the queue has a key that is no lock.
func besideAStrayKey(t *testing.T, test func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(l.QueueNode(job)).Set(job, "Zm9yZ290dGVuLXRva2VuLQ.gone", time.Hour)
		test(t, c, l)
	})
}

func TestAReleaseWakesAWaiterBesideAStrayKey(t *testing.T) {
	for name, opts := range map[string][]redlock.LockOption{
		"of a writer":            {redlock.WithAutoRenew(true)},
		"of a reader":            {redlock.WithAutoRenew(true), redlock.WithShared(true)},
		"of a lock that expired": nil,
	} {
		t.Run(name, func(t *testing.T) {
			besideAStrayKey(t, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
				k, err := newLocker(t, c).Acquire(t.Context(), job, opts...)
				require.NoError(t, err)
				got := wait(t.Context(), l)
				time.Sleep(9 * time.Second)
				_ = k.Release(t.Context()) // It reports an expiry.
				requireGrant(t, got, time.Now(), soon)
			})
		})
	}
}

func TestCancelledTriesWakeNobodyBesideAHolder(t *testing.T) {
	besideAStrayKey(t, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
		k, impatient := held(t, c), newLocker(t, c)
		got := wait(t.Context(), l)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(2 * time.Millisecond) })
		time.Sleep(time.Minute)
		const tries = 50
		before := sum(calls(c))
		for range tries {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, err := impatient.TryAcquire(ctx, job)
			cancel()
			require.Error(t, err)
			time.Sleep(20 * time.Millisecond)
		}
		require.Less(t, sum(calls(c))-before, tries*2*c.Len()+20, "each try and its cleanup, and little else")
		requireGrant(t, got, release(t, k), soon)
	})
}

func TestACallerStopsYieldingToAStrayKey(t *testing.T) {
	for _, patience := range []time.Duration{time.Minute, 20 * time.Millisecond} {
		besideAStrayKey(t, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
			k := held(t, c)
			_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(time.Second))
			require.ErrorIs(t, err, redlock.ErrTaken)
			synctest.Wait()
			freed := release(t, k)
			for range 20 {
				k, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(patience))
				require.NoError(t, err)
				release(t, k)
			}
			require.LessOrEqual(t, time.Since(freed), redlock.DefaultMinRetryDelay)
		})
	}
}

// Each caller finds another ahead of it in the queue, and gives up before it would recheck.
func TestImpatientCallersDoNotYieldToEachOtherForEverBesideAStrayKey(t *testing.T) {
	besideAStrayKey(t, func(t *testing.T, c *redlocktest.Cluster, _ *redlock.Locker) {
		for node := range c.Len() { // The key of a crashed holder expires, which wakes nobody.
			if len(c.Node(node).Keys()) == 0 {
				c.Node(node).Set(job, "Y3Jhc2hlZC1ob2xkZXItLQ.gone", time.Second)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		var won atomic.Bool
		var callers sync.WaitGroup
		for range 3 {
			l := newLocker(t, c)
			time.Sleep(7 * time.Millisecond)
			callers.Go(func() {
				for ctx.Err() == nil {
					if _, err := l.Acquire(ctx, job, redlock.WithMaxWait(20*time.Millisecond)); err == nil {
						won.Store(true)
					}
				}
			})
		}
		callers.Wait()
		require.True(t, won.Load())
	})
}
