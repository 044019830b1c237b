package redsync_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestTheFailoverGuardKeepsAForgottenMutexFromASecondHolder(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		connect := func() *redsync.Redsync {
			rs := redsync.NewWithOptions(redigoPools(t, c, c.Dial), redlock.WithFailoverGuard(8*time.Second))
			t.Cleanup(func() { assert.NoError(t, rs.Close()) })
			return rs
		}
		c.Node(0).StopReplication()
		first := locked(t, connect(), redsync.WithTries(150))
		require.NoError(t, c.Node(0).FailOver())
		rs := connect()
		require.ErrorAs(t, rs.NewMutex(job).Lock(), new(*pool.PausedError), "the default tries end before the pause")
		second := locked(t, rs, redsync.WithTries(8*36)) // A promoted server pauses 20 s longer.
		assert.Negative(t, time.Until(first.Until()))
		assert.Greater(t, time.Until(second.Until()), 6*time.Second, "the pause uses up no validity")
		require.ErrorIs(t, rs.NewMutex("long", redsync.WithExpiry(time.Minute)).Lock(), redlock.ErrConfig)
	})
}

func TestEightTriesASecondOutlastThePauseOfAFailoverDelay(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		rs := redsync.NewWithOptions(redigoPools(t, c, c.Dial), redlock.WithFailoverGuard(90*time.Second), redlock.WithFailoverDelay(20*time.Second))
		defer rs.Close()
		assert.InDelta(t, 146, timed(func() { locked(t, rs, redsync.WithTries(8*146)) }).Seconds(), 1)
	})
}

func TestTheHoldersOfAReplicaDoNotHideAWrongAddress(t *testing.T) {
	for name, delay := range map[string]redsync.Option{
		"a fixed delay": redsync.WithRetryDelay(100 * time.Millisecond),
		"a function":    redsync.WithRetryDelayFunc(func(int) time.Duration { return 100 * time.Millisecond }),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
				c.Node(0).SetError("READONLY You can't write against a read only replica.", "SET", "ZADD")
				rs := newRedsync(t, c)
				c.Node(0).Set(job, "another holder", time.Hour)
				took := timed(func() { require.ErrorContains(t, rs.NewMutex(job, delay).Lock(), "READONLY") })
				assert.Greater(t, took, 3*time.Second, "it makes all its tries")
			})
		})
	}
}

func TestUnlockReportsNoHolderOfAReplica(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		m := locked(t, newRedsync(t, c))
		c.Node(0).Set(job, "another holder", time.Hour)
		c.Node(0).SetError("READONLY You can't write against a read only replica.", "SET")
		_, err := m.Unlock()
		require.ErrorIs(t, err, redsync.ErrLockAlreadyExpired)
		require.NotErrorAs(t, err, new(*redsync.ErrTaken))
	})
}
