package redlock_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	checkEvery      = 400 * time.Millisecond
	checksPerSecond = 5
)

// watchedLocks returns n watched locks that need no renewal during a test.
func watchedLocks(t *testing.T, l *redlock.Locker, n int, opts ...redlock.LockOption) []*redlock.Lock {
	t.Helper()
	locks := make([]*redlock.Lock, n)
	for i := range locks {
		locks[i] = acquired(t, l, fmt.Sprint(job, i), append(opts, redlock.WithTTL(time.Hour))...)
		locks[i].Done()
	}
	return locks
}

// movable returns a Locker on the first node of c, whose address leads to the second after move.
func movable(t *testing.T, c *redlocktest.Cluster) (l *redlock.Locker, move func()) {
	t.Helper()
	var current atomic.Int32
	l, err := redlock.New(c.Addrs()[:1], redlock.WithoutGuard(), redlock.WithDialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return c.Dial(ctx, network, c.Addrs()[current.Load()])
	}))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l, func() { current.Store(1) }
}

func countLost(locks []*redlock.Lock) (lost int) {
	synctest.Wait()
	for _, k := range locks {
		if isDone(k.Done()) {
			lost++
		}
	}
	return lost
}

func TestTheHolderOfTwoLocksLearnsOfADeletedKeyWithinHalfASecond(t *testing.T) {
	for role, opt := range map[string]redlock.LockOption{
		"writer": redlock.WithAutoRenew(true), "reader": redlock.WithShared(true), "fenced": redlock.WithFencing(true),
	} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(50 * time.Millisecond) })
				for age := time.Duration(0); age < time.Second; age += 130 * time.Millisecond {
					locks := watchedLocks(t, l, 2, opt)
					time.Sleep(age)
					each(c, upTo(3), func(n *redlocktest.Node) { n.Delete(job + "0"); n.Delete(job + "1") })
					time.Sleep(time.Second / 2)
					require.Equal(t, 2, countLost(locks), "at an age of %v", age)
					require.ErrorContains(t, locks[0].Err(), "was deleted")
				}
			})
		})
	}
}

func TestManyLocksTakeTurnsWithinOneBudget(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		locks := watchedLocks(t, newLocker(t, c), 20)
		before := calls(c)[0]
		time.Sleep(10 * time.Second)
		require.Equal(t, 10*checksPerSecond, calls(c)[0]-before)
		require.Equal(t, validFor(time.Hour)-10*time.Second, locks[0].Validity(), "a check prolongs nothing")

		for _, k := range locks {
			c.Node(0).Delete(k.Name())
		}
		time.Sleep(20 * time.Second / checksPerSecond)
		require.Equal(t, 20, countLost(locks))
	})
}

func TestShortAndUnwatchedLocksAreNotChecked(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		_, stopWatching := acquired(t, l, "unwatched", redlock.WithTTL(time.Hour), redlock.WithAutoRenew(true)).Context(t.Context())
		stopWatching()
		parent, cancel := context.WithCancel(t.Context())
		_, stopLater := acquired(t, l, "orphaned", redlock.WithTTL(time.Hour)).Context(parent)
		defer stopLater()
		cancel()
		require.NoError(t, c.Node(0).FailOver())
		time.Sleep(time.Second)
		for range 10 {
			require.NoError(t, l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
				time.Sleep(checkEvery - time.Millisecond)
				return nil
			}))
		}
		require.Equal(t, 4+2*10, calls(c)[0], "the warm-up and the first two locks, then one acquisition and one release each")
	})
}

func TestHoldersLearnOfARestartWithinAFewRoundTripsAndInBatches(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const roundTrip, batch = 10 * time.Millisecond, 8
		c := newCluster(t, 1)
		l := newLocker(t, c)
		locks := watchedLocks(t, l, 10*batch)
		c.Node(0).SetReplyDelay(roundTrip)
		require.NoError(t, c.Node(0).RestartEmpty())
		for l.Nodes()[0].Connects < 2 {
			time.Sleep(time.Millisecond)
		}
		for began := time.Now(); countLost(locks) < len(locks); time.Sleep(time.Millisecond) {
			node := l.Nodes()[0]
			require.LessOrEqual(t, node.InFlight+node.Waiting, batch+2, "a batch, and the routine checks")
			require.GreaterOrEqual(t, countLost(locks), batch*int(time.Since(began)/roundTrip-1))
		}
	})
}

func TestASweepOutlastsANewServerThatRefusesAtFirst(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		locks := watchedLocks(t, newLocker(t, c), 200)
		c.Node(0).SetError("READONLY the server is a replica", "EVALSHA")
		require.NoError(t, c.Node(0).RestartEmpty())
		before := c.Node(0).CountOf("EVALSHA")
		time.Sleep(10 * time.Second)
		require.Zero(t, countLost(locks))
		require.Less(t, c.Node(0).CountOf("EVALSHA")-before, 10*60, "about one batch for each turn")
		c.Node(0).SetError("")
		time.Sleep(time.Second)
		require.Equal(t, len(locks), countLost(locks))
	})
}

// The old server keeps the connection open and the node never fails, so no change is reported.
func TestHoldersLearnOfAHandOverToAnotherServer(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 2)
		l, move := movable(t, c)
		locks := watchedLocks(t, l, 50)
		move()
		for l.Nodes()[0].Connects < 2 {
			time.Sleep(10 * time.Millisecond)
		}
		require.Equal(t, 50, countLost(locks))
	})
}

func TestHoldersLearnOfNodesThatRestartTogether(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		locks := watchedLocks(t, newLocker(t, c), 50)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(5 * time.Millisecond) })
		each(c, upTo(3), func(n *redlocktest.Node) { require.NoError(t, n.RestartEmpty()) })
		time.Sleep(time.Second)
		require.Equal(t, 50, countLost(locks))
	})
}

// The renewals fail on the new server, so only a check after their replies can find the loss.
func TestALockThatAwaitsAReplyIsCheckedAfterIt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 2)
		l, move := movable(t, c)
		locks := watchedLocks(t, l, 20)
		c.Node(0).Hang()
		for _, k := range locks {
			go func() { _ = k.Renew(t.Context()) }()
		}
		synctest.Wait()
		c.Node(1).SetError("ERR out of order", "EVALSHA")
		c.Node(1).SetReplyDelay(5 * time.Millisecond)
		move()
		c.Node(0).Stop()
		require.ErrorIs(t, locks[0].Renew(t.Context()), redlock.ErrNoQuorum)
		c.Node(1).SetError("")
		time.Sleep(time.Second)
		require.Equal(t, 20, countLost(locks))
	})
}

func TestChecksKeepALockThatASuccessorOrAMajorityHas(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k := watchedLocks(t, newLocker(t, c), 1)[0]
		require.NoError(t, c.Node(2).RestartEmpty())
		time.Sleep(time.Second)
		each(c, upTo(2), func(n *redlocktest.Node) { require.NoError(t, n.FailOver()) })
		time.Sleep(time.Second)
		require.Equal(t, validFor(time.Hour)-2*time.Second, k.Validity().Round(time.Millisecond))
		requireHolders(t, c, k, 3)
	})
}

// The quorum needs a node that replies less often than the others are checked.
func TestChecksDoNotKeepALockOffANodeThatLostIt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k := watchedLocks(t, newLocker(t, c, redlock.WithNodeTimeout(2*time.Second)), 1)[0]
		c.Node(1).SetReplyDelay(checkEvery * 3 / 2)
		c.Node(2).Delete(k.Name())
		time.Sleep(2 * time.Second)
		requireHolders(t, c, k, 3)
	})
}

func TestChecksMakeTheFailoverGuardOpenNoConnection(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		tap := newWiretap(c)
		guard := redlock.WithFailoverGuard(redlock.DefaultTTL)
		// Another Locker sits out the pause, so that ours is too young for a routine probe.
		_, err := coldLocker(t, c, guard).Acquire(t.Context(), "first", redlock.WithAutoRenew(false))
		require.NoError(t, err)
		acquired(t, coldLocker(t, c, redlock.WithDialer(tap.Dial), guard), job).Done()
		time.Sleep(checkEvery + time.Millisecond) // The ten checks come before the lookout's first question.
		var dials atomic.Int32
		tap.OnDial(func(string) error { dials.Add(1); return nil })
		before := calls(c)[0]
		time.Sleep(10 * checkEvery)
		require.Equal(t, 10, calls(c)[0]-before)
		require.Zero(t, dials.Load())
	})
}

func TestChecksDoNotPileUpAtASlowNode(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithNodeTimeout(time.Minute))
		k := watchedLocks(t, l, 1)[0]
		c.Node(2).Hang()
		defer c.Node(2).Resume()
		time.Sleep(5 * time.Second)
		require.Equal(t, 1, l.Nodes()[2].InFlight)
		each(c, upTo(2), func(n *redlocktest.Node) { n.Delete(k.Name()) })
		require.LessOrEqual(t, took(func() { <-k.Done() }), checkEvery)
	})
}

func TestACheckExplainsItsLossAlthoughARenewalHasBegun(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		k := watchedLocks(t, newLocker(t, c), 1)[0]
		c.Node(0).Set(k.Name(), "rival", time.Hour)
		c.Node(0).SetDelay(50 * time.Millisecond)
		time.Sleep(checkEvery + 10*time.Millisecond)
		require.ErrorContains(t, k.Renew(t.Context()), "another client has taken")
	})
}

func TestAHolderIsToldThatAFailoverMayHaveBroughtBackAnEarlierKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		earlier := acquired(t, l, job)
		c.Node(0).StopReplication()
		require.NoError(t, earlier.Release(t.Context()))

		err := l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			require.NoError(t, c.Node(0).FailOver())
			<-ctx.Done()
			return nil
		})
		require.ErrorIs(t, err, redlock.ErrLost)
		require.ErrorContains(t, err, "an earlier holder's key has come back")
	})
}

func TestAReleaseThatFindsAnotherTokenBlamesNoSecondHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		k := acquired(t, newLocker(t, c), job)
		c.Node(0).Set(job, "an earlier holder", time.Minute)
		require.ErrorContains(t, k.Release(t.Context()), "an earlier or a later holder")
	})
}

func TestChecksNeitherHideNorDelayRenewals(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l, events := observed(t, c, redlock.WithNodeTimeout(time.Minute))
		renewals := func() (done []redlock.RenewDone) {
			for _, e := range events.take() {
				if renewal, is := e.(redlock.RenewDone); is {
					done = append(done, renewal)
				}
			}
			return done
		}
		const ttl = 40 * time.Second // A retry follows after one to two seconds.
		k := acquired(t, l, job, redlock.WithTTL(ttl), redlock.WithAutoRenew(true))
		k.Done()
		c.Node(0).SetError("ERR out of order", "PEXPIRE")
		for len(renewals()) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		c.Node(0).Hang()
		time.Sleep(2 * time.Second)
		require.Equal(t, 2, l.Nodes()[0].InFlight, "a check, and the retry behind it")
		c.Node(0).Resume()

		<-k.Done()
		require.ErrorContains(t, k.Err(), "out of order", "checks succeed, and the renewals' failure is still the cause")
		for _, renewal := range renewals() {
			require.Error(t, renewal.Err)
		}
	})
}
