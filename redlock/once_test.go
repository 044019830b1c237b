package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	window     = time.Minute
	windowWait = 5 * time.Second // what DoOnce derives from it
)

// cronJob counts its runs.
type cronJob struct {
	takes time.Duration
	runs  atomic.Int32
}

func (j *cronJob) work(ctx context.Context, _ *redlock.Lock) error {
	j.runs.Add(1)
	time.Sleep(j.takes)
	return ctx.Err()
}

func (j *cronJob) once(t *testing.T, l *redlock.Locker, opts ...redlock.LockOption) (bool, error) {
	t.Helper()
	return l.DoOnce(t.Context(), job, window, j.work, opts...)
}

func (j *cronJob) requireRuns(t *testing.T, l *redlock.Locker, want bool) {
	t.Helper()
	ran, err := j.once(t, l)
	require.NoError(t, err)
	require.Equal(t, want, ran)
}

func TestDoOnceRunsAJobOncePerPeriodOnTenReplicas(t *testing.T) {
	harness.Slow(t)
	const period, periods = 10 * time.Minute, 2
	for name, test := range map[string]struct {
		takes time.Duration
		fault func(*redlocktest.Node)
	}{
		"a job of no time":       {takes: 0},
		"longer than the window": {takes: 5 * time.Minute},
		"one node is down":       {fault: (*redlocktest.Node).Stop},
		"one node hangs":         {fault: (*redlocktest.Node).Hang},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c, j, start := newCluster(t, 3), &cronJob{takes: test.takes}, time.Now()
				var replicas sync.WaitGroup
				var reported [periods]atomic.Int32
				for i := range 10 {
					l, behind := newLocker(t, c), time.Duration(0)
					if i >= 3 {
						behind = window - rand.N(time.Duration(i-2)*time.Second)
					}
					replicas.Go(func() {
						for n := range periods {
							time.Sleep(time.Until(start.Add(time.Duration(n+1)*period + behind)))
							if ran, err := j.once(t, l); assert.NoError(t, err) && ran {
								reported[n].Add(1)
							}
						}
					})
				}
				if test.fault != nil {
					test.fault(c.Node(0))
				}
				replicas.Wait()
				require.EqualValues(t, periods, j.runs.Load())
				for n := range reported {
					require.EqualValues(t, 1, reported[n].Load(), "period %d", n)
				}
			})
		})
	}
}

func TestDoOnceSkipsAtOnceAndRunsAgainAfterTheWindowAndTheWait(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 3), new(cronJob)
		l := newLocker(t, c, redlock.WithMaxWait(0), redlock.WithMaxAttempts(1), redlock.WithMinHold(time.Hour))
		ran, err := l.DoOnce(t.Context(), job, window, func(context.Context, *redlock.Lock) error { return errTest })
		require.True(t, ran)
		require.Equal(t, errTest, err)

		time.Sleep(window + windowWait - 10*time.Millisecond)
		require.Zero(t, took(func() { j.requireRuns(t, l, false) }))
		time.Sleep(20 * time.Millisecond)
		j.requireRuns(t, l, true)
	})
}

func TestACallerRunsTheJobIfTheWinnerThatItMeetsHasGivenUp(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nodes)
			hasty, patient := newLocker(t, c), newLocker(t, c)
			harness.Each(c, harness.UpTo(nodes), func(n *redlocktest.Node) { n.SetReplyDelay(30 * time.Millisecond) })

			var first sync.WaitGroup
			defer first.Wait()
			first.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
				defer cancel()
				_, err := hasty.DoOnce(ctx, job, window, noWork)
				assert.ErrorIs(t, err, context.DeadlineExceeded)
			})

			time.Sleep(8 * time.Millisecond)
			new(cronJob).requireRuns(t, patient, true)
		})
	}
}

func TestDoOnceRetriesAfterSplitVotes(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for i, rival := range []string{"a", "b", "c"} {
			c.Node(i).Set(job, rival, time.Second)
		}
		new(cronJob).requireRuns(t, l, true)
	})
}

// The caller is cut off when it comes, and reaches the nodes again just before its wait is over.
func TestACallerThatRetriesDoesNotRepeatTheJob(t *testing.T) {
	for name, test := range map[string]struct{ takes, comes time.Duration }{
		"at the end of the window": {0, window},
		"at the end of a long job": {3 * window, 3*window - time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c, j := newCluster(t, 1), &cronJob{takes: test.takes}
				runner, tap := newLocker(t, c), newWiretap(c)
				var running sync.WaitGroup
				defer running.Wait()
				running.Go(func() { _, _ = j.once(t, runner) })
				tap.OnDial(func(string) error { return errTest })
				time.Sleep(test.comes)
				time.AfterFunc(windowWait-2*time.Second, func() { tap.OnDial(nil) })
				j.requireRuns(t, coldLocker(t, c, redlock.WithDialer(tap.Dial)), false)
				require.EqualValues(t, 1, j.runs.Load())
			})
		})
	}
}

func TestDoOnceDoesNotRepeatTheJobOfARunnerThatHasCrashed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 3), new(cronJob)
		crashing, late := newLocker(t, c), newLocker(t, c)
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() { _, _ = (&cronJob{takes: 2 * window}).once(t, crashing) })
		time.Sleep(time.Second)
		require.NoError(t, crashing.Close())
		time.Sleep(window - 2*time.Second)
		j.requireRuns(t, late, false)
		time.Sleep(2 * windowWait)
		j.requireRuns(t, late, true)
	})
}

// After a crash, the keys last for the rest of the hold, or for the TTL and a wait.
func TestACrashedRunDoesNotCostTheNext(t *testing.T) {
	const ttl = 3 * time.Second
	for crash, free := range map[time.Duration]time.Duration{
		window - 10*time.Second: window + windowWait,
		2 * window:              2*window + ttl + windowWait,
	} {
		synctest.Test(t, func(t *testing.T) {
			c, j := newCluster(t, 3), new(cronJob)
			crashing, next := newLocker(t, c), newLocker(t, c)
			var running sync.WaitGroup
			defer running.Wait()
			running.Go(func() { _, _ = (&cronJob{takes: 3 * window}).once(t, crashing, redlock.WithTTL(ttl)) })
			began := time.Now()
			time.Sleep(crash)
			require.NoError(t, crashing.Close())
			time.Sleep(time.Until(began.Add(free - ttl/2)))
			j.requireRuns(t, next, false)
			time.Sleep(ttl/2 + time.Millisecond)
			j.requireRuns(t, next, true)
		})
	}
}

func TestARunnerKeepsItsLockThroughAnOutageWithinTheWindow(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		time.AfterFunc(time.Second, c.Node(0).Hang)
		time.AfterFunc(window/2, c.Node(0).Resume)
		ran, err := (&cronJob{takes: 2 * window}).once(t, newLocker(t, c))
		require.NoError(t, err)
		require.True(t, ran)
	})
}

// The runner's own guard is no limit to go by: it may allow for a slow address, or be longer than a rival's.
func TestARunnerWithALongWindowReliesOnlyOnItsTTL(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, long := newCluster(t, 1), redlock.WithLongWindow(true)
		l := coldLocker(t, c, redlock.WithFailoverGuard(window/2), redlock.WithTTL(10*time.Second))
		ran, err := l.DoOnce(t.Context(), job, window, func(_ context.Context, lock *redlock.Lock) error {
			assert.LessOrEqual(t, lock.Validity(), 8400*time.Millisecond)
			return nil
		}, long)
		require.NoError(t, err)
		require.True(t, ran)

		time.Sleep(window - time.Second)
		ran, err = new(cronJob).once(t, l, long)
		require.NoError(t, err)
		require.False(t, ran, "the keys last for the whole window")

		_, err = new(cronJob).once(t, l, long, redlock.WithMinValidity(10*time.Second))
		requireOutcome(t, err, redlock.ErrConfig)
		_, err = new(cronJob).once(t, l, long, redlock.WithTTL(window))
		requireOutcome(t, err, redlock.ErrConfig)
	})
}

func TestASkipForAnEarlierRunIsLogged(t *testing.T) {
	for after, warnings := range map[time.Duration]int{window / 2: 0, window: 1} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			l, j := newLocker(t, newCluster(t, 1), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))), new(cronJob)
			j.requireRuns(t, l, true)
			time.Sleep(after)
			j.requireRuns(t, l, false)
			require.NoError(t, l.Close())
			require.Equal(t, warnings, strings.Count(log.String(), "job skipped for an earlier run"), log.String())
		})
	}
}

// Two calls wait out the same pause, and either may win.
func TestARunThatIsLostInAPauseIsLogged(t *testing.T) {
	rounds := 20
	if testing.Short() || harness.Raced {
		rounds = 2
	}
	for range rounds {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			c, j := newCluster(t, 1), new(cronJob)
			l := newLocker(t, c, redlock.WithRestartGuard(2*window), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
			require.NoError(t, c.Node(0).RestartEmpty())

			var calls sync.WaitGroup
			for range 2 {
				calls.Go(func() {
					_, err := j.once(t, l, redlock.WithLongWindow(true))
					assert.NoError(t, err)
				})
				time.Sleep(2 * window)
			}
			calls.Wait()

			require.NoError(t, l.Close())
			require.EqualValues(t, 1, j.runs.Load())
			require.Equal(t, 1, strings.Count(log.String(), "job skipped for an earlier run"), log.String())
		})
	}
}

func TestDoOnceReportsAnErrorUnlessItHasSeenTheRunner(t *testing.T) {
	for want, prepare := range map[string]func(*testing.T, *redlocktest.Cluster){
		"refused":  func(_ *testing.T, c *redlocktest.Cluster) { each(c, upTo(2), (*redlocktest.Node).Stop) },
		"no reply": func(_ *testing.T, c *redlocktest.Cluster) { each(c, upTo(2), (*redlocktest.Node).Hang) },
		"too few to tell": func(_ *testing.T, c *redlocktest.Cluster) {
			c.Node(0).Stop()
			c.Node(1).Set(job, "stray", time.Hour)
		},
		"never expires": func(_ *testing.T, c *redlocktest.Cluster) {
			each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "other data", 0) })
		},
		"readers": func(t *testing.T, c *redlocktest.Cluster) {
			t.Helper()
			acquired(t, newLocker(t, c), job, redlock.WithShared(true))
		},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				prepare(t, c)
				require.InDelta(t, windowWait, took(func() {
					ran, err := new(cronJob).once(t, l)
					require.False(t, ran)
					requireOutcome(t, err, redlock.ErrNoQuorum)
					require.ErrorContains(t, err, want)
				}), float64(time.Millisecond))
			})
		})
	}
}

// The first attempt of the caller gets no reply. Its key may then come and go at any time, as may
// that of a rival who fares likewise, and who would skip the job for the caller's key.
func TestDoOnceDoesNotTakeTheKeyOfAnUnansweredAttemptForARun(t *testing.T) {
	for name, test := range map[string]struct {
		own   bool
		lasts time.Duration
		want  func(ran bool, err error) bool
	}{
		"its own":                   {true, window, func(ran bool, err error) bool { return !ran && err != nil }},
		"a rival's that is deleted": {false, windowWait / 2, func(ran bool, err error) bool { return ran && err == nil }},
		"or is deleted too late":    {false, windowWait, func(ran bool, err error) bool { return !ran && err != nil }},
		"that of a runner":          {false, window, func(ran bool, err error) bool { return !ran && err == nil }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				tap := newWiretap(c)
				l := newLocker(t, c, redlock.WithDialer(tap.Dial))
				c.Node(0).Hang()
				time.AfterFunc(redlock.DefaultNodeTimeout+time.Millisecond, func() {
					c.Node(0).Resume()
					time.Sleep(time.Millisecond) // The cleanup comes first.
					value := token.New("rival", 1)
					if tokens := tap.Tokens(); test.own {
						value = tokens[len(tokens)-1]
					}
					c.Node(0).Set(job, value, test.lasts)
				})
				ran, err := new(cronJob).once(t, l)
				require.True(t, test.want(ran, err), "ran: %t, error: %v", ran, err)
			})
		})
	}
}

func TestDoOnceDoesNotTakeTheCauseOfItsContextForASkip(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(redlock.ErrTaken)
		_, err := newLocker(t, newCluster(t, 1)).DoOnce(ctx, job, window, new(cronJob).work)
		require.ErrorIs(t, err, context.Canceled)
	})
}

func TestDoOnceAndAMinimumHoldExcludeEachOther(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l, j := newLocker(t, newCluster(t, 3)), new(cronJob)
		byHand := func() error {
			return l.Do(t.Context(), job, j.work, redlock.WithMaxWait(5*time.Second), redlock.WithMinHold(time.Minute))
		}
		require.NoError(t, byHand())
		time.Sleep(50 * time.Second)
		j.requireRuns(t, l, false)
		time.Sleep(time.Minute)
		j.requireRuns(t, l, true)
		time.Sleep(50 * time.Second)
		require.ErrorIs(t, byHand(), redlock.ErrTaken)
	})
}

func TestARunnerThatHasLostItsLockKeepsTheWindow(t *testing.T) {
	for _, takes := range []time.Duration{2 * time.Second, window - time.Second} {
		synctest.Test(t, func(t *testing.T) {
			l, j := newLocker(t, newCluster(t, 1)), &cronJob{takes: takes}
			_, err := j.once(t, l, redlock.WithMaxHold(time.Second))
			require.ErrorIs(t, err, redlock.ErrLost)
			time.Sleep(window - j.takes)
			j.requireRuns(t, l, false)
		})
	}
}

func TestDoOnceRefusesWhatCannotWork(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := coldLocker(t, newCluster(t, 1), redlock.WithRestartGuard(window))
		for _, test := range []struct {
			want   string
			window time.Duration
			option redlock.LockOption
		}{
			{"window 0s: less than 1s", 0, redlock.WithFencing(false)},
			{"more than", math.MaxInt64, redlock.WithFencing(false)},
			{"WithMaxWait(0s)", time.Second, redlock.WithMaxWait(0)},
			{"WithMinHold(1s)", time.Second, redlock.WithMinHold(time.Second)},
			{"WithShared(true)", time.Second, redlock.WithShared(true)},
		} {
			_, err := l.DoOnce(t.Context(), job, test.window, nil, test.option)
			requireOutcome(t, err, redlock.ErrConfig)
			require.ErrorContains(t, err, test.want)
		}
	})
}

// scheduled are the two ways to run a job on one replica. Both return nil after a skip.
var scheduled = map[string]func(*testing.T, *redlock.Locker, *cronJob) error{
	"DoOnce": func(t *testing.T, l *redlock.Locker, j *cronJob) error {
		t.Helper()
		_, err := l.DoOnce(t.Context(), job, 4*time.Second, j.work, redlock.WithLongWindow(true)) // Otherwise a restart fails the call.
		return err
	},
	"by hand": func(t *testing.T, l *redlock.Locker, j *cronJob) error {
		t.Helper()
		err := l.Do(t.Context(), job, j.work, redlock.WithMaxWait(time.Second), redlock.WithMinHold(guardedTTL), redlock.WithWaitForGuard(true))
		if errors.Is(err, redlock.ErrTaken) {
			return nil
		}
		return err
	},
}

func restarted(t *testing.T, nodes int) *redlocktest.Cluster {
	t.Helper()
	c := newCluster(t, nodes)
	forgetOn(t, c, nodes)
	return c
}

func restartGuarded(t *testing.T, c *redlocktest.Cluster, opts ...redlock.Option) *redlock.Locker {
	t.Helper()
	return coldLocker(t, c, append(opts, redlock.WithTTL(guardedTTL), redlock.WithRestartGuard(20*time.Second))...)
}

func TestAScheduledJobWaitsOutEitherGuard(t *testing.T) {
	for way, schedule := range scheduled {
		for guard, locker := range map[string]func(*testing.T, *redlocktest.Cluster, ...redlock.Option) *redlock.Locker{
			"failover": guardedLocker, "restart": restartGuarded,
		} {
			t.Run(way+"/"+guard, func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c, j := restarted(t, 3), new(cronJob)
					var replicas sync.WaitGroup
					for range 3 {
						l := locker(t, c)
						replicas.Go(func() { assert.NoError(t, schedule(t, l, j)) })
						time.Sleep(time.Second)
					}
					replicas.Wait()
					require.EqualValues(t, 1, j.runs.Load())
				})
			})
		}
	}
}

// Guards may differ, as they do while a longer one is being deployed.
func TestAReplicaWithALongerPauseDoesNotRepeatTheJob(t *testing.T) {
	for way, schedule := range scheduled {
		t.Run(way, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c, j := newCluster(t, 1), new(cronJob)
				old := coldLocker(t, c, redlock.WithTTL(guardedTTL), redlock.WithRestartGuard(68*time.Second))
				require.NoError(t, c.Node(0).RestartEmpty())
				harness.Warm(t, old)
				time.Sleep(65 * time.Second) // Its pause lasts 20 s more, whereas the other's is over.

				var replicas sync.WaitGroup
				replicas.Go(func() { assert.NoError(t, schedule(t, old, j)) })
				time.Sleep(3 * time.Second)
				require.Zero(t, j.runs.Load(), "the first replica has no pause")
				require.NoError(t, schedule(t, restartGuarded(t, c), j))
				replicas.Wait()
				require.EqualValues(t, 1, j.runs.Load())
			})
		})
	}
}

func TestACallerWhoMeetsAHolderDuringAPauseLearnsWhoItIs(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := restarted(t, 1)
		acquired(t, newLocker(t, c), job, redlock.WithOwner("web1"), redlock.WithTTL(time.Minute))

		_, err := restartGuarded(t, c).Acquire(t.Context(), job, redlock.WithMaxWait(0), redlock.WithMinHold(guardedTTL), redlock.WithWaitForGuard(true))
		requireOutcome(t, err, redlock.ErrTaken)
		refusal := requireQuorumError(t, err)
		assert.Equal(t, []string{job}, refusal.Held)
		assert.Equal(t, "web1", refusal.Owner)
		assert.InDelta(t, time.Minute, refusal.TTL, float64(time.Second))
	})
}

func TestAReplicaThatMayHaveMissedARunDuringAPauseGivesUp(t *testing.T) {
	for way, schedule := range scheduled {
		t.Run(way, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c, j := restarted(t, 1), new(cronJob)
				time.AfterFunc(5*time.Second, c.Node(0).Hang)
				time.AfterFunc(15*time.Second, c.Node(0).Resume)
				err := schedule(t, restartGuarded(t, c), j)
				requireOutcome(t, err, redlock.ErrNoQuorum)
				require.ErrorContains(t, err, "may have run the job")
			})
		})
	}
}

// stopper stops a caller after each of its attempts for as long as stop says.
type stopper func(redlock.Attempted) time.Duration

func (stop stopper) Observe(_ context.Context, e redlock.Event) {
	if attempt, ok := e.(redlock.Attempted); ok {
		time.Sleep(stop(attempt))
	}
}

// The other replica runs the job meanwhile, and its hold passes.
func TestAReplicaThatIsStoppedDuringAPauseDoesNotRepeatTheJob(t *testing.T) {
	for way, schedule := range scheduled {
		for _, attempt := range []int{1, 3} {
			t.Run(fmt.Sprint(way, "/after attempt ", attempt), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c, j, made := restarted(t, 1), new(cronJob), 0
					stopped := guardedLocker(t, c, redlock.WithObserver(stopper(func(redlock.Attempted) time.Duration {
						if made++; made == attempt {
							return 2 * guardPause
						}
						return 0
					})))
					var replicas sync.WaitGroup
					replicas.Go(func() { assert.NoError(t, schedule(t, guardedLocker(t, c), j)) })
					requireOutcome(t, schedule(t, stopped, j), redlock.ErrNoQuorum)
					replicas.Wait()
					require.EqualValues(t, 1, j.runs.Load())
				})
			})
		}
	}
}

func TestAWinThatIsNoticedTooLateIsGivenUp(t *testing.T) {
	for way, schedule := range scheduled {
		t.Run(way, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c, j := restarted(t, 1), new(cronJob)
				l := guardedLocker(t, c, redlock.WithObserver(stopper(func(a redlock.Attempted) time.Duration {
					if a.Err == nil {
						return 2 * guardedTTL
					}
					return 0
				})))
				require.ErrorContains(t, schedule(t, l, j), "may have run the job")
				require.Zero(t, j.runs.Load())
				synctest.Wait()
				acquired(t, guardedLocker(t, c), job)
			})
		})
	}
}

func TestAShortWindowOutlastsAPauseThatBeginsAgain(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := guardedLocker(t, c)
		// The second pause ends within the one pause and the wait that a job has. It begins when
		// the caller notices the restart, which its random retries can delay by half a second.
		time.AfterFunc(550*time.Millisecond, c.Node(0).Stop)
		time.AfterFunc(1050*time.Millisecond, func() { assert.NoError(t, c.Node(0).RestartEmpty()) })
		ran, err := l.DoOnce(t.Context(), job, 2*time.Second, new(cronJob).work, redlock.WithLongWindow(true))
		require.NoError(t, err)
		require.True(t, ran)
	})
}

// No token has a quorum, so nobody runs the job.
func TestAJobThatIsCancelledAfterSplitVotesIsNoSkip(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		c.Node(0).Set(job, "the token of one rival", time.Hour)
		c.Node(1).Set(job, "the token of another rival", time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		time.AfterFunc(time.Second, cancel)
		ran, err := newLocker(t, c).DoOnce(ctx, job, time.Minute, func(context.Context, *redlock.Lock) error { return nil })
		assert.False(t, ran)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, redlock.ErrTaken)
	})
}
