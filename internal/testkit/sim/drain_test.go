package sim_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// A pool sends no acquisition while releases wait for room, so the cleanup must not fill it.
func TestNewLocksAreGrantedWhileTheKeysOfAnOutageAreDeleted(t *testing.T) {
	harness.Slow(t)

	// The scheduler decides how the deletions are batched, so a single round says little.
	var failed, tries int
	for range 5 {
		f, n := tryDuringDeletions(t)
		failed, tries = failed+f, tries+n
	}
	t.Log(failed, "of", tries, "have failed")
	assert.Less(t, failed, tries/4)
}

// tryDuringDeletions tries new locks in the first two seconds after an outage in which many were released.
func tryDuringDeletions(t *testing.T) (_, tries int) {
	t.Helper()
	var failed atomic.Int32
	synctest.Test(t, func(t *testing.T) {
		c := sim.NewCluster(1, 1)
		c.SetSteady()
		l, err := newLocker(c.Addrs(), redlock.WithDialer(c.Dialer(0)))
		require.NoError(t, err)
		defer l.Close()

		locks := make([]*redlock.Lock, 8000)
		for i := range locks {
			locks[i], err = l.TryAcquire(t.Context(), fmt.Sprint("old ", i), redlock.WithTTL(time.Hour))
			require.NoError(t, err)
		}
		c.Node(0).Stop()
		time.Sleep(time.Second)
		for _, k := range locks {
			require.Error(t, k.Release(t.Context()))
		}

		c.Node(0).SetEffort(3 * time.Millisecond)
		c.Node(0).Start(nil)
		for l.CleanupsPending() == len(locks) {
			time.Sleep(time.Millisecond)
		}

		var callers sync.WaitGroup
		for ; l.CleanupsPending() > 0 && tries < 100; tries++ {
			name := fmt.Sprint("new ", tries)
			callers.Go(func() {
				if _, err := l.TryAcquire(t.Context(), name); err != nil {
					failed.Add(1)
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		callers.Wait()
	})
	return int(failed.Load()), tries
}
