package redlock_test

import (
	"context"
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
