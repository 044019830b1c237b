package redlock_test

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file is about how much the log says, and what it advises.

// logDuring returns what a Locker without further options logs during a scene.
func logDuring(t *testing.T, c *redlocktest.Cluster, scene func(*redlock.Locker)) string {
	t.Helper()
	var log strings.Builder
	l := plainLocker(t, c, c.Addrs(), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	scene(l)
	require.NoError(t, l.Close())
	return log.String()
}

func TestAPauseTakesOneLineAndOffersNoGuardOnlyAtAFirstUse(t *testing.T) {
	for _, isInUse := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			var refusal error
			log := logDuring(t, c, func(l *redlock.Locker) {
				if isInUse {
					require.NoError(t, l.Do(t.Context(), job, noWork))
				}
				flushNode(t, c, 0)
				_, refusal = l.TryAcquire(t.Context(), job)
				require.NoError(t, l.Do(t.Context(), job, noWork))
			})

			assert.Equal(t, 1, strings.Count(log, "\n"), log)
			for _, text := range []string{log, refusal.Error()} {
				assert.Contains(t, text, "the pause ends by itself")
				assert.Equal(t, !isInUse, strings.Contains(text, "REDLOCK_NO_GUARD"), text)
			}
		})
	}
}

func TestALockWithALongerPauseSaysSoOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		flushNode(t, c, 0)
		log := logDuring(t, c, func(l *redlock.Locker) {
			require.NoError(t, l.Do(t.Context(), job, noWork, redlock.WithTTL(40*time.Second)))
		})
		assert.Regexp(t, `waiting because.* for=48s `, log)
		assert.Equal(t, 1, strings.Count(log, "waiting because"), log)
	})
}

func TestTheLogSaysThatANodeNotifiesWaitersAgain(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithAutoRenew(true))
		c.Node(0).SetError("NOPERM no channel", "SUBSCRIBE")
		time.AfterFunc(5*time.Second, func() { c.Node(0).SetError("") })

		assert.Regexp(t, `^.*cannot notify waiters.*\n.*INFO.*notifies waiters again.*\n$`, logDuring(t, c, func(l *redlock.Locker) {
			_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(2*time.Minute))
			require.ErrorIs(t, err, redlock.ErrTaken)
		}))
	})
}

func TestABurstOfLossesTakesAFewLinesThatCountThemAll(t *testing.T) {
	for _, closesAfter := range []time.Duration{10 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			log := logDuring(t, c, func(l *redlock.Locker) {
				for i := range 50 {
					acquired(t, l, strconv.Itoa(i), redlock.WithAutoRenew(true))
				}
				c.Node(0).Stop()
				time.Sleep(closesAfter)
			})
			assert.Equal(t, 5, strings.Count(log, `msg="lock lost"`), log)
			assert.Contains(t, log, `msg="further locks lost" count=45`)
		})
	}
}

func TestALockThatIsMeantToExpireTakesNoLine(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		assert.Empty(t, logDuring(t, newCluster(t, 1), func(l *redlock.Locker) {
			k := acquired(t, l, job, redlock.WithTTL(time.Second))
			<-k.Done()
			require.ErrorIs(t, k.Err(), redlock.ErrLost)
		}))
	})
}
