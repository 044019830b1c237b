package redlock_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	lua "github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// What a node may do to an acquire that is under way, and how it gets well.
var sicknesses = map[string]struct{ on, off func(*redlocktest.Node) }{
	"executed and not answered": {
		func(n *redlocktest.Node) { n.DropReplies(true) },
		func(n *redlocktest.Node) { n.DropReplies(false) },
	},
	"executed after it resumed": {(*redlocktest.Node).Hang, (*redlocktest.Node).Resume},
	"executed, reset before it answered": {
		func(n *redlocktest.Node) {
			n.SetReplyDelay(time.Second)
			time.AfterFunc(20*time.Millisecond, n.DropConnections)
		},
		func(n *redlocktest.Node) { n.SetReplyDelay(0) },
	},
	"reset before it was executed": {
		func(n *redlocktest.Node) {
			n.SetDelay(time.Second)
			time.AfterFunc(20*time.Millisecond, n.DropConnections)
		},
		func(n *redlocktest.Node) { n.SetDelay(0) },
	},
	"killed with its data kept": {
		func(n *redlocktest.Node) {
			n.SetReplyDelay(time.Second)
			time.AfterFunc(20*time.Millisecond, n.Stop)
		},
		func(n *redlocktest.Node) { n.SetReplyDelay(0); _ = n.Restart() },
	},
	"executed long after it was given up": {
		func(n *redlocktest.Node) { n.SetDelay(1700 * time.Millisecond) },
		func(n *redlocktest.Node) { n.SetDelay(0) },
	},
	"answered long after it was given up": {
		func(n *redlocktest.Node) { n.SetReplyDelay(1700 * time.Millisecond) },
		func(n *redlocktest.Node) { n.SetReplyDelay(0) },
	},
}

func TestAVoteOfUnknownOutcomeIsUndone(t *testing.T) {
	for sickness, strike := range sicknesses {
		for _, illness := range []time.Duration{700 * time.Millisecond, 40 * time.Second} {
			t.Run(fmt.Sprintf("%s, for %v", sickness, illness), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c := newCluster(t, 5)
					l := newLocker(t, c)
					sick := []int{0, 1, 2}
					each(c, sick, strike.on)
					_, err := l.TryAcquire(t.Context(), job, redlock.WithTTL(time.Minute))
					requireOutcome(t, err, redlock.ErrNoQuorum)
					time.Sleep(illness)
					each(c, sick, strike.off)
					// Well within the TTL, and with other commands than the ones
					// that were under way.
					time.Sleep(5 * time.Second)
					requireFree(t, c, job)
					acquired(t, l, "another")
				})
			})
		}
	}
}

func TestALateGrantOfAFailedAttemptIsUndone(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		before := foreign(c, 0, 1, 2)
		each(c, []int{3, 4}, func(n *redlocktest.Node) { n.SetDelay(200 * time.Millisecond) })
		require.Zero(t, took(func() {
			_, err := l.TryAcquire(t.Context(), job)
			requireOutcome(t, err, redlock.ErrTaken)
		}))
		time.Sleep(400 * time.Millisecond)
		require.Equal(t, before, c.Holders(job))
	})
}

// A command that waits for a connection is not sent any more once the attempt
// has failed.
func TestAnAcquireThatIsNotWantedAnyMoreIsNotSent(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		tap := newWiretap(c)
		l := newLocker(t, c, redlock.WithDialer(tap.Dial))
		foreign(c, 0, 1)
		tap.OnDial(func(string) error { time.Sleep(100 * time.Millisecond); return nil })
		c.Node(2).DropConnections()
		synctest.Wait()
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		before := calls(c)[2]
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, before+1, calls(c)[2], "the release, and nothing else")
		require.Len(t, c.Holders(job), 2)
	})
}

func TestAMajorityThatComesBackFindsNothingLeft(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		each(c, upTo(5), (*redlocktest.Node).Hang)
		for range 20 {
			_, err := l.TryAcquire(t.Context(), job, redlock.WithTTL(time.Hour))
			requireOutcome(t, err, redlock.ErrNoQuorum)
		}
		each(c, upTo(5), (*redlocktest.Node).Resume)
		time.Sleep(3 * time.Second)
		requireFree(t, c, job)
		acquired(t, l, job)
	})
}

// For a node that never comes back, the undoing ends.
func TestUndoingIsBoundedInTime(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(2), (*redlocktest.Node).Hang)
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrNoQuorum)
		time.Sleep(14 * time.Minute)
		require.Equal(t, 2, l.CleanupsPending(), "an old command may still come")
		time.Sleep(6 * time.Minute)
		require.Zero(t, l.CleanupsPending())
		each(c, upTo(2), (*redlocktest.Node).Resume)
		time.Sleep(10 * time.Second) // the probe
		before := calls(c)
		time.Sleep(time.Hour)
		require.Equal(t, before, calls(c), "nothing more is tried")
	})
}

// However much was left behind: a node that does not reply is asked about one lock at a time.
func TestUndoingOfManyLocksIsBoundedInTime(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).Hang()
		var callers sync.WaitGroup
		for i := range 60 {
			callers.Go(func() {
				_, err := l.TryAcquire(t.Context(), fmt.Sprint(job, i))
				requireOutcome(t, err, redlock.ErrNoQuorum)
			})
		}
		callers.Wait()
		time.Sleep(time.Minute)
		require.Equal(t, 60, l.CleanupsPending())
		time.Sleep(14*time.Minute + 2*(redlock.DefaultTTL+redlock.DefaultTTL/5) + 15*time.Second) // the connection lasted for ten
		require.Zero(t, l.CleanupsPending())
	})
}

func TestLocksReleasedInAnOutageAreFreeWithinAFewRoundTrips(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const roundTrip = 150 * time.Millisecond
		c := newCluster(t, 1)
		l, node := newLocker(t, c, redlock.WithTTL(time.Hour)), c.Node(0)
		locks := make([]*redlock.Lock, 100)
		for i := range locks {
			locks[i] = acquired(t, l, fmt.Sprint(job, i))
		}
		node.Stop()
		for _, k := range locks {
			requireOutcome(t, k.Release(t.Context()), redlock.ErrNoQuorum)
		}
		node.SetReplyDelay(roundTrip)
		require.NoError(t, node.Restart())
		require.Len(t, node.Keys(), len(locks))
		time.Sleep(2*time.Second + 10*roundTrip) // the backoff and the handshake come first
		require.Empty(t, node.Keys())
		require.Zero(t, l.CleanupsPending())
	})
}

// A node that is well, and denies having the key, is not asked for ever.
func TestUndoingOfADoubtfulVoteEndsWithTheTTL(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		node := c.Node(0)
		node.SetDelay(time.Second)
		time.AfterFunc(100*time.Millisecond, node.DropConnections)
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrNoQuorum)
		node.SetDelay(0)
		time.Sleep(5 * time.Second)
		before := calls(c)
		time.Sleep(4 * time.Second)
		require.Greater(t, calls(c)[0], before[0], "the old command may still come")
		time.Sleep(5 * time.Second)
		before = calls(c)
		time.Sleep(time.Hour)
		require.Equal(t, before, calls(c), "and now not any more")
	})
}

func TestCancelledAttemptsLeaveNothingWhateverTheNodesDo(t *testing.T) {
	for sickness, strike := range sicknesses {
		t.Run(sickness, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				each(c, upTo(3), strike.on)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
				defer cancel()
				_, err := l.Acquire(ctx, job, redlock.WithTTL(time.Minute))
				require.ErrorIs(t, err, context.DeadlineExceeded)
				time.Sleep(3 * time.Second)
				each(c, upTo(3), strike.off)
				time.Sleep(5 * time.Second)
				requireFree(t, c, job)
			})
		})
	}
}

// A script cache that was flushed between two commands must not let an acquire
// that is sent again overtake its release.
func TestAFlushedScriptCacheLeavesNoKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for i := range 100 {
			each(c, upTo(3), (*redlocktest.Node).FlushScripts)
			if i%2 == 0 {
				each(c, upTo(2), func(n *redlocktest.Node) { n.Set(job, "other", time.Hour) })
				_, err := l.TryAcquire(t.Context(), job)
				requireOutcome(t, err, redlock.ErrTaken)
				each(c, upTo(2), func(n *redlocktest.Node) { n.Delete(job) })
			} else {
				k := acquired(t, l, job)
				each(c, upTo(3), (*redlocktest.Node).FlushScripts)
				require.NoError(t, k.Release(t.Context()))
			}
			requireFree(t, c, job)
		}
	})
}

// forgetAcquire makes a node forget all scripts but that of a release, as when
// another client loaded that one since the flush.
func forgetAcquire(t *testing.T, c *redlocktest.Cluster, i int) {
	t.Helper()
	c.Node(i).FlushScripts()
	conn, err := redis.DialContext(t.Context(), "tcp", c.Node(i).Addr(), redis.DialContextFunc(c.Dial))
	require.NoError(t, err)
	_, err = conn.Do("SCRIPT", "LOAD", lua.Release([]string{job}, "token", 0).Script.Source)
	require.NoError(t, err)
	require.NoError(t, conn.Close())
}

// The acquire would have to be sent again, with its source; but the release
// that was sent behind it has been executed already.
func TestAnAcquireIsNotSentAgainAfterItsRelease(t *testing.T) {
	for name, use := range map[string]func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker){
		"that undoes a failed attempt": func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
			t.Helper()
			foreign(c, 0, 1)
			_, err := l.TryAcquire(t.Context(), job)
			requireOutcome(t, err, redlock.ErrTaken)
		},
		"by the holder": func(t *testing.T, _ *redlocktest.Cluster, l *redlock.Locker) {
			t.Helper()
			require.NoError(t, acquired(t, l, job).Release(t.Context()))
		},
		"by the holder, after a refill": func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
			t.Helper()
			c.Node(2).SetReplyDelay(0)
			warm(t, l)
			k := acquired(t, l, job)
			c.Node(2).Delete(job)
			c.Node(2).SetReplyDelay(50 * time.Millisecond)
			require.NoError(t, k.Renew(t.Context()))
			time.Sleep(40 * time.Millisecond)
			forgetAcquire(t, c, 2)
			time.Sleep(20 * time.Millisecond) // the refill is sent
			require.NoError(t, k.Release(t.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				forgetAcquire(t, c, 2)
				c.Node(2).SetReplyDelay(100 * time.Millisecond)
				use(t, c, l)
				time.Sleep(time.Second)
				_, _, ok := c.Node(2).Get(job)
				require.False(t, ok)
			})
		})
	}
}

// What a node had not executed died with it. Whoever cleans up there for a whole
// TTL keeps a node busy that has only just come back.
func TestANodeThatRestartedIsCleanedUpOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const attempts = 100
		c := newCluster(t, 3)
		l := newLocker(t, c)
		node := c.Node(2)
		node.Hang()
		var held []*redlock.Lock
		for i := range attempts {
			k, err := l.TryAcquire(t.Context(), fmt.Sprint("job", i), redlock.WithTTL(time.Hour), withRefill(false))
			require.NoError(t, err)
			if i%2 == 0 {
				held = append(held, k)
			} else {
				require.NoError(t, k.Release(t.Context()))
			}
		}
		time.Sleep(time.Second)
		node.Stop()
		time.Sleep(time.Second)
		before := calls(c)[2]
		require.NoError(t, node.RestartEmpty())
		time.Sleep(5 * time.Second)
		require.Zero(t, l.CleanupsPending())
		for _, k := range held {
			require.NoError(t, k.Release(t.Context()))
		}
		require.LessOrEqual(t, calls(c)[2]-before, attempts)
		require.Zero(t, l.CleanupsPending())
		require.Zero(t, l.Leftovers(2))
	})
}

func TestANodeThatHangsIsReportedAndSoonUsedAgain(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(2).Hang()
		for i := range 50 {
			require.Zero(t, took(func() {
				k, err := l.TryAcquire(t.Context(), job)
				require.NoError(t, err)
				require.NoError(t, k.Renew(t.Context()))
				require.NoError(t, k.Release(t.Context()))
			}))
			time.Sleep(100 * time.Millisecond)
			if i > 5 {
				require.Equal(t, pool.Suspect, l.Nodes()[2].State)
				require.ErrorIs(t, l.Nodes()[2].Cause, pool.ErrTimeout)
			}
		}
		c.Node(2).Resume()
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, pool.Up, l.Nodes()[2].State)
		requireFree(t, c, job)
		requireHolders(t, c, acquired(t, l, job), 3)
	})
}

func TestOnlyLeftoversThatAFailedNodeHasGrantedExceedTheBound(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		l.ExhaustLeftovers(0)
		c.Node(0).Hang()
		_, err := l.TryAcquire(t.Context(), "in doubt")
		requireOutcome(t, err, redlock.ErrNoQuorum)
		time.Sleep(time.Second)
		c.Node(0).Stop()
		time.Sleep(time.Second)
		require.Zero(t, l.CleanupsPending())
		requireOutcome(t, k.Release(t.Context()), redlock.ErrNoQuorum)
		require.Equal(t, 1, l.CleanupsPending())
	})
}
