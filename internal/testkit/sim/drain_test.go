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

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// A pool sends no acquisition while releases wait for room, so the cleanup must not fill it.
func TestNewLocksAreGrantedWhileTheKeysOfAnOutageAreDeleted(t *testing.T) {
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

		var (
			callers sync.WaitGroup
			failed  atomic.Int32
			tries   int
		)
		for began := time.Now(); l.CleanupsPending() > 0; tries++ {
			require.Less(t, time.Since(began), 5*time.Second, "keys are left")
			name := fmt.Sprint("new ", tries)
			callers.Go(func() {
				if _, err := l.TryAcquire(t.Context(), name); err != nil {
					failed.Add(1)
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		callers.Wait()
		assert.Less(t, int(failed.Load()), tries/4)
	})
}
