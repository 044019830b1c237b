package redlock_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

var bothGuards = map[string]redlock.Option{
	"restart guard":  redlock.WithRestartGuard(redlock.DefaultTTL),
	"failover guard": redlock.WithFailoverGuard(redlock.DefaultTTL),
}

// underBothGuards runs a test on nodes whose first pause is over.
func underBothGuards(t *testing.T, nodes int, test func(*testing.T, *redlocktest.Cluster, *redlock.Locker)) {
	t.Helper()
	for name, guard := range bothGuards {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, nodes)
				l := coldLocker(t, c, guard)
				require.NoError(t, canLock(t.Context(), l, time.Minute))
				time.Sleep(time.Second)
				test(t, c, l)
			})
		})
	}
}

// restartEmpty keeps a node down for some time, and then starts it without its data.
func restartEmpty(t *testing.T, n *redlocktest.Node, down time.Duration) {
	t.Helper()
	n.Stop()
	time.Sleep(down)
	require.NoError(t, n.RestartEmpty())
}

// holdEachKind returns renewed locks, of which nobody watches the first.
func holdEachKind(t *testing.T, l *redlock.Locker) []*redlock.Lock {
	t.Helper()
	renewing := redlock.WithAutoRenew(true)
	several, err := l.AcquireAll(t.Context(), []string{"a", "b"}, renewing, redlock.WithFencing(true))
	require.NoError(t, err)

	reader := acquired(t, l, "read", renewing, redlock.WithShared(true))
	locks := []*redlock.Lock{acquired(t, l, job, renewing), several, reader}
	several.Done()
	reader.Done()
	return locks
}

func requireHeld(t *testing.T, l *redlock.Locker, locks []*redlock.Lock) {
	t.Helper()
	for _, k := range locks {
		require.NoError(t, k.Err(), k)
		_, err := l.TryAcquire(t.Context(), k.Name())
		require.ErrorIs(t, err, redlock.ErrTaken, k)
	}
}

// A short outage leaves the node's own promise. After a long one, a renewal must cover the pause.
func TestHeldLocksSurviveARollingRestart(t *testing.T) {
	for _, down := range []time.Duration{0, 4 * time.Second, 15 * time.Second} {
		t.Run(fmt.Sprint(down), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c, bothGuards["restart guard"])
				locks := holdEachKind(t, l)
				for i := range 6 {
					restartEmpty(t, c.Node(i%3), down)
					time.Sleep(2 * time.Second)
				}
				time.Sleep(time.Minute)
				requireHeld(t, l, locks)
			})
		})
	}
}

func TestLocksThatAreAcquiredDuringARollingRestartSurviveIt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, bothGuards["restart guard"])
		c.Node(0).Stop()
		locks := holdEachKind(t, l)
		for i := range 3 {
			restartEmpty(t, c.Node(i), time.Second)
			time.Sleep(2 * time.Second)
		}
		time.Sleep(time.Minute)
		requireHeld(t, l, locks)
	})
}

func TestHeldLocksSurviveQuickRestartsOfSeveralNodesUnderEitherGuard(t *testing.T) {
	underBothGuards(t, 3, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
		locks := holdEachKind(t, l)
		for i := range 3 {
			restartEmpty(t, c.Node(i), 0)
			time.Sleep(2 * time.Second)
		}
		time.Sleep(time.Minute)
		requireHeld(t, l, locks)
	})
}

func TestHeldLocksSurviveTheRestartOfTheOnlyNode(t *testing.T) {
	underBothGuards(t, 1, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
		locks, byHand := holdEachKind(t, l), acquired(t, l, "by hand")
		restartEmpty(t, c.Node(0), time.Second)
		time.Sleep(time.Second)

		require.NoError(t, byHand.Renew(t.Context()))
		assert.Equal(t, validFor(redlock.DefaultTTL), byHand.Validity().Round(time.Millisecond))
		time.Sleep(time.Minute)
		requireHeld(t, l, locks)
	})
}

func TestAHeldLockSurvivesTheRestartOfThePreviousRedis(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 4)
		old := deploy(c, []int{0}, bothGuards["restart guard"])
		l := deploy(c, []int{1, 2, 3}).from(t, old).locker(t)
		locks := holdEachKind(t, l)

		restartEmpty(t, c.Node(0), time.Second)
		time.Sleep(time.Minute)
		requireHeld(t, old.locker(t), locks)
	})
}

func TestAKeyThatWasDeletedIsNotRestored(t *testing.T) {
	underBothGuards(t, 1, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
		k := acquired(t, l, job)
		restartEmpty(t, c.Node(0), 0)
		time.Sleep(time.Second)
		require.NoError(t, k.Renew(t.Context()))
		for range 5 { // The pause ends.
			time.Sleep(4 * time.Second)
			require.NoError(t, k.Renew(t.Context()))
		}

		require.True(t, c.Node(0).Delete(job))
		requireOutcome(t, k.Renew(t.Context()), redlock.ErrLost)
		requireFree(t, c, job)
	})
}

func TestNeitherResumeNorAnExpiredHolderRestoresAKey(t *testing.T) {
	underBothGuards(t, 1, func(t *testing.T, c *redlocktest.Cluster, l *redlock.Locker) {
		expired := acquired(t, l, "expired", redlock.WithTTL(time.Second))
		previous := coldLocker(t, c)
		handedOver := acquired(t, previous, job)
		require.NoError(t, previous.Close())
		restartEmpty(t, c.Node(0), time.Second)
		time.Sleep(time.Second)

		requireOutcome(t, expired.Renew(t.Context()), redlock.ErrLost)
		_, err := l.Resume(t.Context(), handedOver.Names(), handedOver.Token())
		requireOutcome(t, err, redlock.ErrLost)
		requireFree(t, c, "expired", job)
	})
}

// Clients that have not used the former server grant locks on the new one at once.
func TestAKeyIsNotRestoredOnAServerThatOnlyThisClientPauses(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		k := acquired(t, newLocker(t, c, bothGuards["restart guard"], quickAddress), job, redlock.WithAutoRenew(false))
		c.Node(0).Delete(job)
		require.NoError(t, c.Node(0).FailOver())
		storedData{Cluster: c, t: t}.storeMarker(time.Hour) // The server has had its pause at another address.
		time.Sleep(time.Second)

		requireOutcome(t, k.Renew(t.Context()), redlock.ErrLost)
		requireFree(t, c, job)
	})
}

func TestAKeyThatIsRenewedByHandIsRestoredForAsLongAsItsLockHasHeadroom(t *testing.T) {
	for after, want := range map[time.Duration]error{5300 * time.Millisecond: nil, 5500 * time.Millisecond: redlock.ErrNoQuorum, 8400 * time.Millisecond: redlock.ErrLost} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			l := coldLocker(t, c, bothGuards["failover guard"], quickAddress)
			require.NoError(t, canLock(t.Context(), l, time.Minute))
			c.Node(0).StopReplication()
			k := acquired(t, l, job)

			time.Sleep(after)
			require.NoError(t, c.Node(0).FailOver())
			time.Sleep(50 * time.Millisecond) // The first dial can come before the replica listens.
			assert.ErrorIs(t, k.Renew(t.Context()), want, after)
		})
	}
}

// The node may have voted for a rival, whose attempt can count that vote for the whole guard.
func TestALockWithAShortTTLWaitsUntilItsRenewalsCoverThePause(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithRestartGuard(20*time.Second))
		k := acquired(t, l, job, redlock.WithTTL(4*time.Second), redlock.WithAutoRenew(true))
		restartEmpty(t, c.Node(0), 5*time.Second)

		time.Sleep(19 * time.Second)
		requireHolders(t, c, k, 2)
		time.Sleep(2 * time.Second)
		requireHolders(t, c, k, 3)
	})
}

// A node that has never had the key is refilled before the slower node has granted the renewal that covers its pause.
func TestALockThatWasTakenWhileANodeWasDownReachesItSoonAfterItsStart(t *testing.T) {
	for _, hasConnected := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			l := coldLocker(t, c, bothGuards["restart guard"])
			if hasConnected {
				warm(t, l)
			}
			c.Node(2).SetDelay(20 * time.Millisecond)
			c.Node(0).Stop()
			k := acquired(t, l, job, redlock.WithAutoRenew(true))

			time.Sleep(20 * time.Second)
			require.NoError(t, c.Node(0).RestartEmpty())
			time.Sleep(time.Second)
			requireHolders(t, c, k, 3)
		})
	}
}

// The check that follows the restart leaves out the node that owes a reply, and so finds no quorum.
func TestAKeyIsRestoredSoonAlthoughARenewalWasUnderWay(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, bothGuards["restart guard"])
		k := acquired(t, l, job, redlock.WithAutoRenew(true))
		c.Node(0).Stop()
		time.Sleep(time.Millisecond)
		c.Node(2).SetReplyDelay(450 * time.Millisecond)
		go func() { assert.NoError(t, k.Renew(t.Context())) }()

		time.Sleep(100 * time.Millisecond)
		c.Node(2).SetReplyDelay(0)
		require.NoError(t, c.Node(0).RestartEmpty())
		time.Sleep(1900 * time.Millisecond)
		requireHolders(t, c, k, 3)
	})
}

// Two of three nodes refuse a renewal, but the first is refilled before the second replies.
func TestARefillDuringARefusedRenewalKeepsTheLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		c.Node(0).Set(job, "rival", time.Hour)
		k := acquired(t, newLocker(t, c), job, redlock.WithTTL(time.Minute))
		synctest.Wait()

		c.Node(0).Delete(job)
		c.Node(1).Delete(job)
		c.Node(1).SetReplyDelay(20 * time.Millisecond)
		err := k.Renew(t.Context())

		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.Equal(t, 2, requireQuorumError(t, err).Refused)
		require.NoError(t, k.Err())
	})
}
