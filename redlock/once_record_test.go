package redlock_test

import (
	"context"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// This file is about the losses of a run's keys that somebody can know of.

func TestALivingRunnerRestoresTheRecordOfItsRun(t *testing.T) {
	for accident, strike := range accidents {
		for _, nodes := range []int{1, 3} {
			t.Run(accident+"/"+strconv.Itoa(nodes), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c, j := laggingCluster(t, nodes), new(cronJob)
					j.requireRuns(t, plainLocker(t, c, c.Addrs()), true)
					for node := range nodes {
						strike(t, c, node)
					}

					time.Sleep(window / 2)
					ran, err := j.once(t, plainLocker(t, c, c.Addrs()), redlock.WithLongWindow(true))
					require.NoError(t, err)
					require.False(t, ran)

					time.Sleep(window/2 + windowWait + 10*time.Millisecond) // A key that was restored ends as much later as it was on its way.
					requireFree(t, c, job)
				})
			})
		}
	}
}

// Its address follows the failover when the pause of a restart would be over, but not that of a promotion.
func TestARunnerThatReachesANewMasterLateRestoresItsRecord(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := laggingCluster(t, 1), new(cronJob)
		runner, tap := cutOffLocker(t, c)
		j.requireRuns(t, runner, true)
		time.AfterFunc(19*time.Second, cutOff(c, tap))
		require.NoError(t, c.Node(0).FailOver())

		j.requireRuns(t, plainLocker(t, c, c.Addrs()), false)
	})
}

// The job loses its lock, but goes on.
func TestARunIsRecordedAgainAlthoughItsLockWasLost(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 3), new(cronJob)
		//nolint:contextcheck // The other calls must outlive the job's lock.
		_, err := plainLocker(t, c, c.Addrs()).DoOnce(t.Context(), job, window, func(context.Context, *redlock.Lock) error {
			time.Sleep(time.Second)
			for node := range 3 {
				flushNode(t, c, node)
			}
			j.requireRuns(t, plainLocker(t, c, c.Addrs()), false)
			return nil
		})
		require.ErrorIs(t, err, redlock.ErrLost)
	})
}

// The hold is over before the lookout would ask by itself.
func TestAShortWindowIsRestoredForACallerThatWaitsForThePause(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		for _, want := range []bool{true, false} {
			ran, err := plainLocker(t, c, c.Addrs()).DoOnce(t.Context(), job, 2*time.Second, noWork)
			require.NoError(t, err)
			require.Equal(t, want, ran)
			flushNode(t, c, 0)
		}
	})
}

func TestALockerDoesNotRepeatARunThatItHasMet(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		runner, skipper := plainLocker(t, c, c.Addrs()), plainLocker(t, c, c.Addrs())
		j.requireRuns(t, runner, true)
		time.Sleep(window / 2)
		j.requireRuns(t, skipper, false)
		c.Node(0).Delete(job)

		time.Sleep(window/2 - time.Millisecond)
		for _, l := range []*redlock.Locker{runner, skipper} {
			ran, err := j.once(t, l)
			require.False(t, ran)
			require.ErrorContains(t, err, "has seen the job run")
			synctest.Wait()
		}

		time.Sleep(time.Millisecond)
		j.requireRuns(t, skipper, true)
	})
}

func TestAWinnerRunsTheJobAlthoughAnotherCallOfItsLockerHasSkippedForItAlready(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		l := plainLocker(t, c, c.Addrs(), redlock.WithObserver(stopper(func(a redlock.Attempted) time.Duration {
			if a.Err != nil {
				return 0
			}
			return 100 * time.Millisecond // The winner waits for a processor.
		})))

		var callers sync.WaitGroup
		for range 2 {
			callers.Go(func() {
				_, err := j.once(t, l)
				assert.NoError(t, err)
			})
		}
		callers.Wait()
		require.EqualValues(t, 1, j.runs.Load())
	})
}

func TestACallDoesNotRepeatARunThatItsLockerHasBegunDuringItsAttempt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		var wins atomic.Int32
		l := plainLocker(t, c, c.Addrs(), redlock.WithObserver(stopper(func(a redlock.Attempted) time.Duration {
			if a.Err != nil || wins.Add(1) > 1 {
				return 0
			}
			c.Node(0).Delete(job)
			return 100 * time.Millisecond // Meanwhile, the other call wins too, and runs the job.
		})))

		var first sync.WaitGroup
		first.Go(func() {
			_, err := j.once(t, l)
			assert.ErrorContains(t, err, "has seen the job run")
		})
		time.Sleep(50 * time.Millisecond)
		j.requireRuns(t, l, true)
		first.Wait()
		require.EqualValues(t, 1, j.runs.Load())
	})
}

func TestABrokenRunIsNotRestoredAndMayBeRepeated(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		runner := plainLocker(t, c, c.Addrs())
		j.requireRuns(t, runner, true)
		operator := admin.Of(plainLocker(t, c, c.Addrs()))
		status, err := operator.Inspect(t.Context(), job)
		require.NoError(t, err)
		require.NoError(t, operator.Break(t.Context(), status))

		flushNode(t, c, 0)
		time.Sleep(6 * time.Second)
		requireFree(t, c, job)
		ran, err := j.once(t, runner, redlock.WithLongWindow(true))
		require.NoError(t, err)
		require.True(t, ran)
	})
}

func TestALossThatFollowsAGrantWithinTheWindowCountsAsARestart(t *testing.T) {
	for _, accident := range []string{"a flush", "a failover"} {
		for _, nodes := range []int{1, 3} {
			synctest.Test(t, func(t *testing.T) {
				c, j := laggingCluster(t, nodes), new(cronJob)
				busy := plainLocker(t, c, c.Addrs())
				require.NoError(t, busy.Do(t.Context(), "other", noWork))
				j.runAndExit(t, c)
				time.Sleep(time.Second)
				for node := range nodes {
					accidents[accident](t, c, node)
				}

				// The pause is over, and locks have been granted again, when the job is due.
				require.NoError(t, busy.Do(t.Context(), "other", noWork))
				ran, err := j.once(t, busy)
				requireForgotten(t, ran, err)
				require.Regexp(t, "shorten.*WithLongWindow", err.Error())

				time.Sleep(window)
				j.requireRuns(t, busy, true)
			})
		}
	}
}

// Another caller would skip for its keys.
func TestACallerThatKnowsOfALossSetsNoKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		busy := plainLocker(t, c, c.Addrs())
		require.NoError(t, busy.Do(t.Context(), "other", noWork))
		flushNode(t, c, 0)
		require.NoError(t, busy.Do(t.Context(), "other", noWork))

		before := calls(c)[0]
		ran, err := j.once(t, busy)
		requireForgotten(t, ran, err)
		require.Equal(t, before+1, calls(c)[0], "one look, and no attempt")
	})
}

func TestACallerThatKnowsOfALossStillSkipsThroughAnOutage(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		busy := plainLocker(t, c, c.Addrs())
		require.NoError(t, busy.Do(t.Context(), "other", noWork))
		j.requireRuns(t, plainLocker(t, c, c.Addrs()), true)
		flushNode(t, c, 0)
		require.NoError(t, busy.Do(t.Context(), "other", noWork))

		c.Node(0).Hang()
		time.AfterFunc(2*time.Second, c.Node(0).Resume)
		j.requireRuns(t, busy, false)
	})
}

func TestTheRecordOfARunKeepsNoContext(t *testing.T) {
	type key struct{}
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		value := new([64]byte)
		kept := weak.Make(value)
		ran, err := plainLocker(t, c, c.Addrs()).DoOnce(context.WithValue(t.Context(), key{}, value), job, window, noWork)
		require.NoError(t, err)
		require.True(t, ran)

		time.Sleep(window / 2)
		runtime.GC()
		require.Nil(t, kept.Value())
	})
}

func TestALossThatMayBeOlderThanTheWindowCostsNoRun(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		l := plainLocker(t, c, c.Addrs())
		j.requireRuns(t, l, true)
		time.Sleep(10 * window)
		flushNode(t, c, 0)
		j.requireRuns(t, l, true)
	})
}

// shortlyGuarded returns a Locker whose pause is shorter than the windows below.
func shortlyGuarded(t *testing.T, s *servers.Server) *redlock.Locker {
	t.Helper()
	return lockerOn(t, []string{s.Addr()}, redlock.WithRestartGuard(4*time.Second), redlock.WithOutageTolerance(time.Minute))
}

// realLab skips a test whose short TTL would run out beside the other tests under the race detector.
func realLab(t *testing.T) *servers.Lab {
	t.Helper()
	if harness.Raced {
		t.Skip("the race detector stalls the process for longer than the TTL")
	}
	return servers.For(t)
}

// A first replica gives its master a new replication id, as a backup does.
func TestThePauseForAFirstReplicaCostsNoRun(t *testing.T) {
	t.Parallel()
	const window = 15 * time.Second
	lab := realLab(t)
	master, err := lab.Server()
	require.NoError(t, err)
	time.Sleep(window + 2*time.Second)

	l := shortlyGuarded(t, master)
	require.NoError(t, l.Do(t.Context(), "other", noWork))
	_, err = lab.Replica(master)
	require.NoError(t, err)

	ran, err := l.DoOnce(t.Context(), job, window, noWork, redlock.WithMaxWait(5*time.Second))
	require.NoError(t, err)
	require.True(t, ran)
}

func TestAJobWhoseSlotHasMovedFailsOnlyIfAMasterHasRestarted(t *testing.T) {
	const window = 20 * time.Second
	for _, restarts := range []bool{true, false} {
		t.Run(strconv.FormatBool(restarts), func(t *testing.T) {
			t.Parallel()
			c, err := realLab(t).Cluster(2, 0, "cluster-node-timeout 20000")
			require.NoError(t, err)
			from, to := c.Shards[0].Master, c.Shards[1].Master
			time.Sleep(window + 2*time.Second)

			if restarts {
				require.NoError(t, from.Restart())
				require.NoError(t, c.AwaitAgreement())
			}
			require.NoError(t, servers.MoveSlot(0, from, to, 0))

			l := shortlyGuarded(t, to)
			ran, err := l.DoOnce(t.Context(), slots.Tag(0), window, noWork, redlock.WithMaxWait(5*time.Second))
			if restarts {
				requireForgotten(t, ran, err)
				return
			}
			require.NoError(t, err)
			require.True(t, ran)
		})
	}
}

func TestThePauseOfAnotherSlotCostsNoRun(t *testing.T) {
	t.Parallel()
	const window = 20 * time.Second
	c, err := realLab(t).Cluster(2, 0, "cluster-node-timeout 20000")
	require.NoError(t, err)
	from, to := c.Shards[0].Master, c.Shards[1].Master
	moved, unmoved := slots.Tag(0), slots.Tag(16383)

	l := shortlyGuarded(t, to)
	for _, name := range []string{moved, unmoved} {
		require.NoError(t, l.Do(t.Context(), name, noWork))
	}
	time.Sleep(window + 2*time.Second)
	require.NoError(t, l.Do(t.Context(), unmoved, noWork))

	require.NoError(t, servers.MoveSlot(0, from, to, 0))
	require.NoError(t, l.Do(t.Context(), moved, noWork))

	ran, err := l.DoOnce(t.Context(), unmoved, window, noWork)
	require.NoError(t, err)
	require.True(t, ran)

	// The job of the moved slot is refused before it sets a key, for which another caller would skip.
	_, err = to.Do("CONFIG", "RESETSTAT")
	require.NoError(t, err)
	ran, err = l.DoOnce(t.Context(), moved+"job", window, noWork)
	requireForgotten(t, ran, err)
	stats, err := redis.String(to.Do("INFO", "commandstats"))
	require.NoError(t, err)
	require.NotContains(t, stats, "cmdstat_set:")
}

// The receiver's epoch rises, so all of its slots pause.
func TestANewEpochCostsNoRun(t *testing.T) {
	t.Parallel()
	const window = 20 * time.Second
	c, err := realLab(t).Cluster(2, 0, "cluster-node-timeout 20000")
	require.NoError(t, err)
	from, to, unmoved := c.Shards[1].Master, c.Shards[0].Master, slots.Tag(0)

	l := shortlyGuarded(t, to)
	require.NoError(t, l.Do(t.Context(), unmoved, noWork))
	time.Sleep(window + 2*time.Second)
	require.NoError(t, l.Do(t.Context(), unmoved, noWork))

	require.NoError(t, servers.MoveSlot(16383, from, to, 0))
	time.Sleep(3 * time.Second) // The next proof shows the epoch.
	ran, err := l.DoOnce(t.Context(), unmoved, window, noWork, redlock.WithMaxWait(5*time.Second))
	require.NoError(t, err)
	require.True(t, ran)
}

// Each caller is a new process, as under cron.
func TestOnlyASkipBehindTheRunOfAnotherWindowIsLogged(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		warnings := func() int {
			var log strings.Builder
			l := plainLocker(t, c, c.Addrs(), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
			new(cronJob).requireRuns(t, l, false)
			require.NoError(t, l.Close())
			return strings.Count(log.String(), "job skipped for an earlier run")
		}

		_, err := plainLocker(t, c, c.Addrs()).DoOnce(t.Context(), job, window, func(ctx context.Context, k *redlock.Lock) error {
			assert.Equal(t, "web1", k.Owner())
			time.Sleep(window - time.Second)
			assert.Zero(t, warnings())
			time.Sleep(time.Second - 20*time.Millisecond)
			assert.Equal(t, 1, warnings(), "a window that equals the interval")
			for range 3 {
				time.Sleep(window)
				assert.Equal(t, 1, warnings())
			}

			_, err := plainLocker(t, c, c.Addrs()).TryAcquire(ctx, job)
			assert.Equal(t, "web1", requireQuorumError(t, err).Owner)
			return nil
		}, redlock.WithOwner("web1"))
		require.NoError(t, err)
	})
}
