package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// narrowlyWon returns a lock on the first two of three nodes. A rival has the third for a while.
func narrowlyWon(t *testing.T, rival time.Duration, opts ...redlock.LockOption) (*redlocktest.Cluster, *redlock.Lock) {
	t.Helper()
	c := newCluster(t, 3)
	l := newLocker(t, c)
	c.Node(2).Set(job, "rival", rival)
	k := acquired(t, l, job, opts...)
	requireHolders(t, c, k, 2)
	return c, k
}

func TestTheWinnerOfARaceSoonSurvivesTheLossOfANode(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, k := narrowlyWon(t, 10*time.Millisecond, redlock.WithAutoRenew(true))
		time.Sleep(100 * time.Millisecond)
		c.Node(0).Stop()
		time.Sleep(2 * redlock.DefaultTTL)
		require.NoError(t, k.Err())
	})
}

func TestALockOnABareQuorumSpreadsAfterOneOfItsNodesHasStopped(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, k := narrowlyWon(t, time.Second, redlock.WithAutoRenew(true))
		c.Node(0).Stop()
		time.Sleep(2 * redlock.DefaultTTL)
		require.NoError(t, k.Err())
	})
}

func TestSpreadingKeepsALockWhoseNodeRestartsWithItsData(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, k := narrowlyWon(t, time.Hour)
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(2 * time.Second)
		require.NoError(t, k.Err())
	})
}

func TestSpreadingDoesNotProlongALock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, k := narrowlyWon(t, time.Second)
		time.Sleep(2 * time.Second)
		requireHolders(t, c, k, 3)
		require.Equal(t, validFor(redlock.DefaultTTL)-2*time.Second, k.Validity())
		time.Sleep(redlock.DefaultTTL - 2*time.Second)
		requireFree(t, c, job)
	})
}

func TestARenewalDoesNotShareARoundOfSpreading(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, k := narrowlyWon(t, time.Hour)
		const delay = 200 * time.Millisecond
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(delay) })
		time.Sleep(delay / 2)
		elapsed := took(func() { require.NoError(t, k.Renew(t.Context())) })
		require.Equal(t, validFor(redlock.DefaultTTL)-elapsed, k.Validity())
	})
}

func TestABrokenLockDoesNotSpread(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, k := narrowlyWon(t, 10*time.Millisecond)
		each(c, upTo(2), func(n *redlocktest.Node) {
			n.Delete(job)
			n.SetReplyDelay(100 * time.Millisecond) // The free node replies first.
		})
		time.Sleep(time.Second)
		requireFree(t, c, job)
		require.ErrorContains(t, k.Err(), "was deleted")
	})
}

func TestThePreviousHolderDoesNotUndoTheReleaseOfAResumedLock(t *testing.T) {
	for _, minHold := range []time.Duration{0, time.Second} {
		t.Run(fmt.Sprint("minimum hold ", minHold), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c, k := narrowlyWon(t, 10*time.Millisecond)
				heir, err := newLocker(t, c).Resume(t.Context(), k.Names(), k.Token(), redlock.WithMinHold(minHold))
				require.NoError(t, err)
				require.NoError(t, heir.Release(t.Context()))
				time.Sleep(minHold + 100*time.Millisecond)
				require.NoError(t, acquired(t, newLocker(t, c), job).Release(t.Context()))
				if minHold > 0 { // Its keys look like a held lock, which spreads for the rest of the first TTL.
					time.Sleep(redlock.DefaultTTL - minHold - 100*time.Millisecond)
				}
				requireFree(t, c, job)
			})
		})
	}
}

func TestSpreadingHasABoundedCost(t *testing.T) {
	for fault, tc := range map[string]struct {
		strike func(*redlocktest.Node)
		rounds int
	}{
		"none":      {func(*redlocktest.Node) {}, 0},
		"stopped":   {(*redlocktest.Node).Stop, 0},
		"hung":      {(*redlocktest.Node).Hang, 0},
		"errors":    {func(n *redlocktest.Node) { n.SetError("OOM", "EVALSHA") }, 0},
		"stray key": {func(n *redlocktest.Node) { n.Set(job, "stray", time.Hour) }, 16},
	} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				tc.strike(c.Node(2))
				synctest.Wait()
				k := acquired(t, l, job)
				before := calls(c)[0]
				const renewals = 6
				for range renewals {
					time.Sleep(redlock.DefaultTTL / 2)
					require.NoError(t, k.Renew(t.Context()))
				}
				require.Equal(t, renewals+tc.rounds, calls(c)[0]-before)
			})
		})
	}
}

func TestALockSpreadsToANodeThatWasDownWhenItWasAcquired(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(2).Stop()
		synctest.Wait()
		k := acquired(t, l, job, redlock.WithTTL(time.Hour))
		time.Sleep(time.Second)
		require.NoError(t, c.Node(2).Restart())
		time.Sleep(10 * time.Second)
		requireHolders(t, c, k, 3)
	})
}

// A waiter's attempt has the key of the empty node just when the renewal arrives.
func TestAWaiterDoesNotKeepALockOffARestartedNode(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k, waiter := acquired(t, newLocker(t, c), job), newLocker(t, c)
		for range 20 { // Each restart gets rounds of its own.
			require.NoError(t, c.Node(2).RestartEmpty())
			time.Sleep(2 * time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			each(c, upTo(2), func(n *redlocktest.Node) { n.SetReplyDelay(100 * time.Millisecond) })
			go func() { _, _ = waiter.Acquire(ctx, job) }()
			time.Sleep(time.Millisecond)
			each(c, upTo(2), func(n *redlocktest.Node) { n.SetReplyDelay(0) })
			require.NoError(t, k.Renew(t.Context()))
			requireHolders(t, c, k, 2)
			time.Sleep(time.Second)
			requireHolders(t, c, k, 3)
			cancel()
		}
	})
}
