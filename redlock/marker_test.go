package redlock_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file tests the guard's marker on several plain addresses.

func flushNode(t *testing.T, c *redlocktest.Cluster, node int) {
	t.Helper()
	_, err := ask(t, c, node, "FLUSHALL")
	require.NoError(t, err)
}

func TestAFlushOfAllNodesGivesNoSecondHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		veteran := plainLocker(t, c, c.Addrs())
		released(t, acquired(t, veteran, job))
		first := acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithAutoRenew(false))
		synctest.Wait()
		for node := range c.Len() {
			flushNode(t, c, node)
		}

		for _, rival := range []*redlock.Locker{veteran, plainLocker(t, c, c.Addrs())} {
			_, err := rival.TryAcquire(t.Context(), job)
			assert.InDelta(t, pauseOfSeveral, pauseIn(t, err), float64(time.Second))
		}
		_, err := veteran.Acquire(t.Context(), job)
		require.NoError(t, err)
		assert.Zero(t, first.Validity())
	})
}

func TestHeldLocksSurviveAFlushOfOneNodeAfterAnother(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := plainLocker(t, c, c.Addrs())
		locks := holdEachKind(t, l)
		for node := range c.Len() {
			time.Sleep(redlock.DefaultTTL)
			flushNode(t, c, node)
		}

		time.Sleep(time.Minute)
		requireHeld(t, l, locks)
	})
}

func TestTheGuardOfSeveralNodesNeedsNoFurtherConnections(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := plainLocker(t, c, c.Addrs())
		for range 20 {
			released(t, acquired(t, l, job))
			time.Sleep(time.Second)
		}

		for _, node := range l.Nodes() {
			assert.Equal(t, 1, node.Connects)
		}
	})
}

// Behind a proxy, only the stamp of a loaded script shows that the server is still the one whose marker was read.
func TestOnlyALoadedScriptReliesOnASettledMarker(t *testing.T) {
	reliesOnIt := func(denyLoading bool) (relies bool) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			if denyLoading {
				c.Node(0).SetError("NOPERM this user has no permissions to run the 'script|load' command", "SCRIPT")
			}
			l := plainLocker(t, c, c.Addrs())
			released(t, acquired(t, l, job))
			synctest.Wait()

			c.Node(0).SetError("ERR denied", "TIME") // A script that examines the marker now fails.
			acquired(t, l, job)
			synctest.Wait()
			_, _, relies = c.Node(0).Get(job)
		})
		return relies
	}

	assert.True(t, reliesOnIt(false))
	assert.False(t, reliesOnIt(true))
}

func TestAnACLThatLacksTheMarkerGetsThePatternToAdd(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		for node := range c.Len() {
			c.Node(node).SetError("NOPERM this user has no permissions to access one of the keys used as arguments", "EVALSHA")
		}

		_, err := plainLocker(t, c, c.Addrs(), redlock.WithKeyPrefix("lock:")).TryAcquire(t.Context(), job)
		require.ErrorContains(t, err, "also needs ~redlock:guard:lock:")
	})
}

func TestAWindowThatIsLongerThanAnExplicitGuardIsKept(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := plainLocker(t, c, c.Addrs(), redlock.WithRestartGuard(20*time.Second))
		run := func() bool {
			ran, err := l.DoOnce(t.Context(), job, time.Hour, func(_ context.Context, k *redlock.Lock) error {
				assert.LessOrEqual(t, k.Validity(), 20*time.Second, "the job relies on more than the guard covers")
				return nil
			})
			require.NoError(t, err)
			return ran
		}

		assert.True(t, run())
		time.Sleep(time.Minute)
		assert.False(t, run())

		_, err := l.DoOnce(t.Context(), "other", time.Hour, func(context.Context, *redlock.Lock) error { return nil }, redlock.WithAutoRenew(false))
		require.ErrorIs(t, err, redlock.ErrConfig, "without renewals, the window is the job's TTL")
	})
}

func TestAPauseThatKeepsBeginningIsNotSaidToEndByItself(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := plainLocker(t, c, c.Addrs())
		says := func() string {
			_, err := l.TryAcquire(t.Context(), job)
			require.Error(t, err)
			return err.Error()
		}

		for _, recurs := range []bool{false, false, true, true} {
			flushNode(t, c, 0)
			text := says()
			assert.Equal(t, recurs, strings.Contains(text, "keeps beginning"), text)
			assert.Equal(t, !recurs, strings.Contains(text, "ends by itself"), text)
			time.Sleep(2 * time.Second)
		}

		time.Sleep(time.Minute)
		flushNode(t, c, 0)
		assert.Contains(t, says(), "ends by itself")
	})
}
