package redlock_test

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// All methods of one lock at once: for the race detector.
func TestALockIsSafeForConcurrentUse(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for range 15 {
			k := acquired(t, l, job, redlock.WithAutoRenew(true), redlock.WithTTL(20*time.Millisecond))
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() { _ = k.Renew(t.Context()) })
				wg.Go(func() { <-k.Done() })
				wg.Go(func() {
					ctx, cancel := k.Context(t.Context())
					defer cancel()
					<-ctx.Done()
				})
				wg.Go(func() { _, cancel := k.Context(t.Context()); cancel() })
				wg.Go(func() { _, _, _, _ = k.Validity(), k.Err(), k.Token(), k.FencingToken() })
				wg.Go(func() {
					time.Sleep(rand.N(40 * time.Millisecond))
					_ = k.Release(t.Context())
				})
			}
			wg.Wait()
			synctest.Wait()
			requireFree(t, c, job)
		}
	})
}
