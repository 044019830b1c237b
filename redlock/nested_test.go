package redlock_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

func TestAWaitForTheCallersOwnLockFailsAtOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		type key struct{}
		l := newLocker(t, newCluster(t, 3))
		outer, cancel := acquired(t, l, job).Context(t.Context())
		defer cancel()
		began := time.Now()
		require.NoError(t, l.Do(context.WithValue(outer, key{}, 1), "inner", func(ctx context.Context, _ *redlock.Lock) error {
			_, all := l.AcquireAll(ctx, []string{"free", job})
			assert.Equal(t, []string{job}, requireQuorumError(t, all).Held)
			bounded := l.Do(ctx, "inner", nil, redlock.WithMaxWait(time.Second))
			require.ErrorIs(t, bounded, context.DeadlineExceeded)
			for _, err := range []error{all, bounded} {
				requireOutcome(t, err, redlock.ErrTaken)
				require.ErrorContains(t, err, "not reentrant")
			}
			_, once := l.TryAcquire(ctx, job)
			requireOutcome(t, once, redlock.ErrTaken)
			assert.Positive(t, requireQuorumError(t, once).Refused, "a single attempt asks the nodes")
			return nil
		}))
		assert.Zero(t, time.Since(began))
	})
}

func TestAWaitUnderALockGoesOnIfItCanSucceed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 1))
		ctx, cancel := acquired(t, l, job).Context(t.Context())
		defer cancel()
		_, err := newLocker(t, newCluster(t, 1)).Acquire(ctx, job)
		require.NoError(t, err, "the same name on other nodes")
		require.NoError(t, l.Do(context.WithoutCancel(ctx), "inner", func(ctx context.Context, _ *redlock.Lock) error {
			_, err := l.Acquire(ctx, job)
			return err
		}), "a detached context outlasts the lock")
	})
}

// During a move from one master to five nodes that include it, a process locks one name twice.
func TestAnInnerLockDoesNotQueueBehindTheWaitersForTheOuterOne(t *testing.T) {
	for _, rivals := range []string{"old", "new"} {
		for _, opts := range [][]redlock.LockOption{nil, {redlock.WithMaxWait(time.Hour)}} {
			t.Run(fmt.Sprintf("%s rivals, %d options", rivals, len(opts)), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) { lockTwice(t, rivals == "old", opts) })
			})
		}
	}
}

func lockTwice(t *testing.T, oldRivals bool, opts []redlock.LockOption) {
	c := newCluster(t, 5)
	inner := newLocker(t, c)
	master := c.Node(0)
	onMaster := func() *redlock.Locker {
		l, err := redlock.New([]string{master.Addr()}, redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
		return l
	}
	outer := onMaster()
	distant(c)

	// One refusal makes the inner Locker join the queue before its next attempts.
	first := acquired(t, newLocker(t, c), job)
	got := wait(t.Context(), inner)
	time.Sleep(soon)
	release(t, requireGrant(t, got, release(t, first), soon))

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for range 2 {
		rival := onMaster()
		if !oldRivals {
			rival = newLocker(t, c)
		}
		wg.Go(func() { takeTurns(ctx, t, rival, func() { time.Sleep(roundTrip) }) })
	}
	for round := range 20 {
		began := time.Now()
		require.NoError(t, outer.Do(ctx, job, func(ctx context.Context, _ *redlock.Lock) error {
			time.Sleep(soon) // The rivals join the queue meanwhile.
			return inner.Do(ctx, job, func(context.Context, *redlock.Lock) error { return nil }, opts...)
		}))
		require.Less(t, time.Since(began), time.Second, "round %d", round)
	}
}
