package redsync_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestTheExpiryIsThatOfTheKeysCutOffToMilliseconds(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		m := locked(t, newRedsync(t, c), redsync.WithExpiry(3*time.Second+900*time.Microsecond))
		_, ttl, _ := c.Node(0).Get(job)
		require.Equal(t, 3*time.Second, ttl)
		require.Equal(t, 3*time.Second-clock.Drift(3*time.Second, redlock.DefaultDriftFactor), time.Until(m.Until()))
	})
}

func TestTheDriftFactorIsTakenOffTheValidity(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		m := locked(t, newRedsync(t, c), redsync.WithDriftFactor(0.25))
		require.Equal(t, 6*time.Second-2*time.Millisecond, time.Until(m.Until()))
	})
}

func TestATryThatTookLongerThanTheTimeoutFactorHasFailed(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		for i := range 3 {
			c.Node(i).SetReplyDelay(100 * time.Millisecond)
		}
		short := rs.NewMutex(job, redsync.WithExpiry(9*time.Second), redsync.WithTimeoutFactor(0.01))
		took := timed(func() { require.ErrorAs(t, short.TryLock(), new(*redsync.RedisError)) })
		require.Less(t, took, 95*time.Millisecond+25*time.Millisecond)
		time.Sleep(time.Second)
		requireFree(t, c)

		long := rs.NewMutex(job, redsync.WithExpiry(9*time.Second), redsync.WithTimeoutFactor(0.02))
		require.NoError(t, long.TryLock())
	})
}

func TestATryMayTakeFiftyMillisecondsHoweverShortTheExpiry(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		for i := range 3 {
			c.Node(i).SetReplyDelay(49 * time.Millisecond)
		}
		require.NoError(t, rs.NewMutex(job, redsync.WithExpiry(time.Second/2), redsync.WithTimeoutFactor(0.01)).TryLock())
	})
}

func TestTheValueIsWhatTheFunctionMadeForTheTryThatWon(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		made := 0
		m := rs.NewMutex(job, redsync.WithGenValueFunc(func() (string, error) {
			made++
			return strings.Repeat("x", made), nil
		}))
		require.NoError(t, m.Lock())
		synctest.Wait()
		require.Equal(t, "x", m.Value())
		require.Equal(t, map[string]int{"x": 3}, c.Holders(job))
		require.Error(t, m.TryLock())
		_, err := m.Unlock()
		require.NoError(t, err)
		require.NoError(t, m.TryLock())
		require.Equal(t, "xxx", m.Value())
	})
}

func constant() (string, error) { return "pod-1", nil }

func TestAValueMayComeAgain(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		m := rs.NewMutex(job, redsync.WithGenValueFunc(constant))
		for range 2 {
			require.NoError(t, m.Lock())
			require.Equal(t, "pod-1", m.Value())
			require.Error(t, m.TryLock(), "it is not taken for its own holder")
			synctest.Wait()
			require.Equal(t, map[string]int{"pod-1": 3}, c.Holders(job), "nor does undoing that delete the holder's keys")
			_, err := m.Unlock()
			require.NoError(t, err)
		}
	})
}

func TestWhoLosesTheRaceForAMutexWithAConstantValueTakesNoKeys(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		m := newRedsync(t, c).NewMutex(job, redsync.WithGenValueFunc(constant))
		for i := range 3 {
			c.Node(i).SetReplyDelay(time.Duration(1+i) * time.Millisecond)
		}
		won := make(chan error, 2)
		for range 2 {
			go func() { won <- m.TryLock() }()
		}
		first, second := <-won, <-won
		require.NotEqual(t, first == nil, second == nil)
		time.Sleep(time.Second)
		require.Equal(t, map[string]int{m.Value(): 3}, c.Holders(job))
	})
}

func TestCleaningUpAfterALostTryDeletesNoLaterLockWithTheSameValue(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		try := func() error { return rs.NewMutex(job, redsync.WithGenValueFunc(constant)).TryLock() }
		require.NoError(t, rs.NewMutex("warm-up").TryLock())
		for i := range 3 {
			c.Node(i).SetDelay(4 * time.Second)
		}
		require.Error(t, try())
		synctest.Wait() // The releases are in flight, too.
		for i := range 3 {
			c.Node(i).SetDelay(0) // This comes first, because the client may reconnect at once.
			c.Node(i).DropConnections()
		}
		require.Eventually(t, func() bool { return try() == nil }, time.Second, time.Millisecond)
		require.Error(t, try())
		time.Sleep(5 * time.Second)
		require.GreaterOrEqual(t, c.Holders(job)["pod-1"], 2, "the node that had not replied to the last try may have deleted its key")
	})
}

func TestAValueThatCannotBeMadeIsTheError(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		out := errors.New("out of values")
		err := rs.NewMutex(job, redsync.WithGenValueFunc(func() (string, error) { return "", out })).Lock()
		require.Equal(t, out, err)
		for _, value := range []string{"", strings.Repeat("x", 257)} {
			err := rs.NewMutex(job, redsync.WithGenValueFunc(func() (string, error) { return value, nil })).Lock()
			require.ErrorIs(t, err, redlock.ErrConfig)
		}
		requireFree(t, c)
	})
}

func TestNobodyWaitsForTheRest(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		m := newRedsync(t, c).NewMutex(job, redsync.WithFailFast(false))
		c.Node(1).SetDelay(10 * time.Millisecond)
		for _, do := range []func() error{
			m.Lock,
			func() error { _, err := m.Extend(); return err },
			func() error { _, err := m.Unlock(); return err },
		} {
			require.Zero(t, timed(func() { require.NoError(t, do()) }))
			time.Sleep(time.Second)
		}
	})
}

// The mutex wins on a bare quorum, as it often does under contention, and is never extended.
func TestAMutexWithoutOptionsSurvivesARollingRestart(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		c.Node(2).Set(job, "a loser", 10*time.Millisecond)
		m := locked(t, newRedsync(t, c), redsync.WithExpiry(time.Minute))
		for node := range 3 {
			time.Sleep(2 * time.Second)
			require.NoError(t, c.Node(node).RestartEmpty())
		}

		time.Sleep(2 * time.Second)
		require.Equal(t, map[string]int{m.Value(): 3}, c.Holders(job))
	})
}

func TestWithoutAGuardExtendHealsANodeOnlyIfTold(t *testing.T) {
	for name, test := range map[string]struct {
		options []redsync.Option
		want    int
	}{
		"told":     {[]redsync.Option{redsync.WithSetNXOnExtend()}, 5},
		"not told": {nil, 4},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 5, func(t *testing.T, c *redlocktest.Cluster) {
				m := locked(t, newUnguardedOn(t, redigoPools(t, c, c.Dial)...), test.options...)
				c.Node(2).Delete(job)
				ok, err := m.Extend()
				require.NoError(t, err)
				require.True(t, ok)
				synctest.Wait()
				require.Equal(t, map[string]int{m.Value(): test.want}, c.Holders(job))
			})
		})
	}
}

func TestOptionsThatMakeNoSenseAreRefused(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		for name, option := range map[string]redsync.Option{
			"no expiry":           redsync.WithExpiry(0),
			"a negative expiry":   redsync.WithExpiry(-time.Second),
			"too short an expiry": redsync.WithExpiry(10*time.Millisecond - 1),
			"too long an expiry":  redsync.WithExpiry(366*24*time.Hour + time.Millisecond),
			"too much drift":      redsync.WithDriftFactor(1),
			"no time":             redsync.WithTimeoutFactor(0),
			"no number for time":  redsync.WithTimeoutFactor(math.NaN()),
		} {
			require.ErrorIs(t, rs.NewMutex(job, option).Lock(), redlock.ErrConfig, name)
			ok, err := rs.NewMutex(job, option, redsync.WithValue("some")).Extend()
			require.False(t, ok)
			require.ErrorIs(t, err, redlock.ErrConfig, name)
			ok, err = rs.NewMutex(job, option, redsync.WithValue("some")).Unlock()
			require.False(t, ok)
			require.ErrorIs(t, err, redlock.ErrConfig, name)
		}
		for name, expiry := range map[string]time.Duration{
			"shortest": 10 * time.Millisecond, "longest": 366 * 24 * time.Hour,
		} {
			// The shortest may be over before the nodes have answered.
			require.NotErrorIs(t, rs.NewMutex(name, redsync.WithExpiry(expiry)).TryLock(), redlock.ErrConfig, name)
		}
		require.ErrorIs(t, rs.NewMutex("").Lock(), redlock.ErrConfig)
		require.NoError(t, rs.NewMutex(job, redsync.WithTimeoutFactor(math.Inf(1))).Lock())
	})
}

func TestAnOptionMayBeAFunction(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		fast := redsync.OptionFunc(func(m *redsync.Mutex) {
			redsync.WithExpiry(3 * time.Second).Apply(m)
			redsync.WithFailFast(true).Apply(m)
		})
		locked(t, newRedsync(t, c), fast)
		_, ttl, _ := c.Node(0).Get(job)
		require.Equal(t, 3*time.Second, ttl)
	})
}
