package redlock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

type attemptCounter struct{ atomic.Int32 }

func (c *attemptCounter) Observe(_ context.Context, e redlock.Event) {
	if _, ok := e.(redlock.Attempted); ok {
		c.Add(1)
	}
}

func TestAcquireStopsAfterTheMaximumOfAttempts(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		acquired(t, newLocker(t, c), job, redlock.WithTTL(time.Hour))
		var attempts attemptCounter
		l := newLocker(t, c, redlock.WithObserver(&attempts))
		for _, limit := range []int{1, 3, 1} {
			attempts.Store(0)
			_, err := l.Acquire(t.Context(), job, redlock.WithMaxAttempts(limit))
			require.ErrorIs(t, err, redlock.ErrTaken)
			synctest.Wait()
			require.EqualValues(t, limit, attempts.Load())
		}
	})
}
