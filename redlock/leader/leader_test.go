package leader_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSomebodyLeadsAgainAfterEveryFault(t *testing.T) {
	const forgotten = "all nodes forget the lock" // then another may lead before the leader knows
	for name, fault := range map[string]func(*testing.T, *redlocktest.Cluster){
		forgotten: func(_ *testing.T, c *redlocktest.Cluster) {
			harness.Each(c, harness.UpTo(3), func(n *redlocktest.Node) { n.Delete(harness.Job) })
		},
		"a majority is down for 20 seconds": func(t *testing.T, c *redlocktest.Cluster) {
			harness.Each(c, harness.UpTo(2), (*redlocktest.Node).Stop)
			time.Sleep(20 * time.Second)
			harness.Each(c, harness.UpTo(2), func(n *redlocktest.Node) { require.NoError(t, n.Restart()) })
		},
		"all nodes hang for 20 seconds": func(_ *testing.T, c *redlocktest.Cluster) {
			harness.Each(c, harness.UpTo(3), (*redlocktest.Node).Hang)
			time.Sleep(20 * time.Second)
			harness.Each(c, harness.UpTo(3), (*redlocktest.Node).Resume)
		},
		"all nodes refuse for 20 seconds": func(_ *testing.T, c *redlocktest.Cluster) {
			harness.Each(c, harness.UpTo(3), func(n *redlocktest.Node) { n.SetError("READONLY You can't write against a read only replica.") })
			time.Sleep(20 * time.Second)
			harness.Each(c, harness.UpTo(3), func(n *redlocktest.Node) { n.SetError("") })
		},
	} {
		for _, replicas := range []int{1, 3} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(harness.Parallel(t), func(t *testing.T) {
					c := harness.NewCluster(t, 3)
					ctx, cancel := context.WithCancel(t.Context())
					var leading atomic.Int32
					ended := make(chan struct{})
					for range replicas {
						l := harness.NewLocker(t, c)
						go func() {
							assert.NoError(t, leader.Run(ctx, l, harness.Job, func(ctx context.Context, _ *redlock.Lock) error {
								if leaders := leading.Add(1); name != forgotten {
									assert.EqualValues(t, 1, leaders)
								}
								defer leading.Add(-1)
								<-ctx.Done()
								return context.Cause(ctx)
							}, redlock.WithTTL(5*time.Second)))
							ended <- struct{}{}
						}()
					}
					for range 2 {
						time.Sleep(10 * time.Second)
						assert.EqualValues(t, 1, leading.Load())
						fault(t, c)
					}
					time.Sleep(10 * time.Second)
					assert.EqualValues(t, 1, leading.Load())

					cancel()
					assert.Less(t, harness.Took(func() {
						for range replicas {
							<-ended
						}
					}), time.Second)
					harness.RequireFree(t, c, harness.Job)
				})
			})
		}
	}
}

func TestLeadIsNeverCalledBeforeItHasReturned(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 3)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		terms, leading := 0, 0
		require.NoError(t, leader.Run(ctx, harness.NewLocker(t, c), harness.Job, func(context.Context, *redlock.Lock) error {
			leading++
			assert.Equal(t, 1, leading)
			terms++
			harness.Each(c, harness.UpTo(3), func(n *redlocktest.Node) { n.Delete(harness.Job) })
			time.Sleep(30 * time.Second) // it does not notice that its term has ended
			leading--
			return nil
		}))
		assert.InDelta(t, 10, terms, 1)
	})
}

func TestTheNextLeaderTakesOverAtOnceWithALargerNumber(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 3)
		terms, ended := make(chan uint64), make(chan error)
		run := func() (stop context.CancelFunc) {
			ctx, stop := context.WithCancel(t.Context())
			l := harness.NewLocker(t, c, redlock.WithMinHold(time.Hour), redlock.WithMaxWait(0)) // for the other locks of this program
			go func() {
				ended <- leader.Run(ctx, l, harness.Job, func(ctx context.Context, term *redlock.Lock) error {
					terms <- term.FencingToken()
					<-ctx.Done()
					return ctx.Err()
				})
			}()
			return stop
		}
		stop := run()
		last := <-terms
		for range 3 {
			next := run()
			time.Sleep(time.Minute)
			assert.Less(t, harness.Took(func() {
				stop()
				require.NoError(t, <-ended)
				number := <-terms
				assert.Greater(t, number, last)
				last = number
			}), 25*time.Millisecond)
			stop = next
		}
		stop()
		require.NoError(t, <-ended)
	})
}

func TestALeaderWhoseMachineSleptLeadsAgain(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		clock := harness.NewBentClock()
		l := harness.NewLocker(t, harness.NewCluster(t, 3), harness.WithClock(clock))
		ctx, cancel := context.WithCancel(t.Context())
		terms := 0
		require.NoError(t, leader.Run(ctx, l, harness.Job, func(ctx context.Context, _ *redlock.Lock) error {
			if terms++; terms == 3 {
				cancel()
				return nil
			}
			clock.Sleep(time.Hour)
			assert.LessOrEqual(t, harness.Took(func() { <-ctx.Done() }), 2*time.Second)
			return ctx.Err()
		}))
		assert.Equal(t, 3, terms)
	})
}

func TestShutdownEndsTheTermAndTheNextLeaderTakesOverAtOnce(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 3)
		first, second := harness.NewLocker(t, c), harness.NewLocker(t, c)
		leads, ended := make(chan struct{}), make(chan error)
		for _, l := range []*redlock.Locker{first, second} {
			go func() {
				ended <- leader.Run(t.Context(), l, harness.Job, func(ctx context.Context, _ *redlock.Lock) error {
					leads <- struct{}{}
					<-ctx.Done()
					return ctx.Err()
				})
			}()
			time.Sleep(time.Second)
			if l == first {
				<-leads
			}
		}
		assert.Less(t, harness.Took(func() {
			require.NoError(t, first.Shutdown(t.Context()))
			require.ErrorIs(t, <-ended, redlock.ErrClosed)
			<-leads
		}), 25*time.Millisecond)
		require.NoError(t, second.Close())
		require.ErrorIs(t, <-ended, redlock.ErrClosed)
	})
}

// Otherwise the next number would depend on the clocks of the nodes.
func TestTheCounterLastsAsLongAsTheLeader(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 3)
		// Nobody watches the lock, because the checks of 30 hours would take minutes to play.
		k := harness.Acquired(t, harness.NewLocker(t, c), harness.Job,
			redlock.WithAutoRenew(true), redlock.WithFencing(true), redlock.WithTTL(6*time.Hour))
		time.Sleep(30 * time.Hour)
		_, left, _ := c.Node(0).Get("redlock:fence:" + harness.Job)
		assert.Greater(t, left, 20*time.Hour)
		require.NoError(t, k.Release(t.Context()))
	})
}

func TestALeaderThatFailsPausesForLongerAndLonger(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Minute)
		defer cancel()
		var log strings.Builder
		l := harness.NewLocker(t, harness.NewCluster(t, 3), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		began, terms := time.Now(), 0
		require.NoError(t, leader.Run(ctx, l, harness.Job, func(context.Context, *redlock.Lock) error {
			terms++
			if time.Since(began) < 10*time.Minute {
				return harness.ErrTest
			}
			return nil
		}))
		assert.InDelta(t, 5+9+2*60, terms, 5, "after 2, 4, 8, 16, 32, 60, 60… seconds, and then after one")
		assert.Contains(t, log.String(), harness.ErrTest.Error())
	})
}

func TestALeaderThatFailsNowAndThenIsSoonBack(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		const terms, length = 6, 2 * time.Minute
		ctx, cancel := context.WithTimeout(t.Context(), terms*length)
		defer cancel()
		var worked time.Duration
		require.NoError(t, leader.Run(ctx, harness.NewLocker(t, harness.NewCluster(t, 1)), harness.Job, func(ctx context.Context, _ *redlock.Lock) error {
			began := time.Now()
			defer func() { worked += time.Since(began) }()
			select {
			case <-time.After(length):
				return harness.ErrTest
			case <-ctx.Done():
				return nil
			}
		}))
		assert.Greater(t, worked, terms*(length-2*time.Second))
	})
}

func TestRunReturnsWhatWaitingCannotChange(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		l := harness.NewLocker(t, harness.NewCluster(t, 3))
		never := func(context.Context, *redlock.Lock) error {
			t.Error("called without a lock")
			return nil
		}
		require.ErrorIs(t, leader.Run(t.Context(), l, "", never), redlock.ErrConfig)
		require.NoError(t, l.Close())
		require.ErrorIs(t, leader.Run(t.Context(), l, harness.Job, never), redlock.ErrClosed)
	})
}

const noAuth = "NOAUTH Authentication required."

func idle(ctx context.Context, _ *redlock.Lock) error {
	<-ctx.Done()
	return nil
}

func TestACandidateThatHasLoggedAFailureLogsItsElection(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		var logged strings.Builder
		c := harness.NewCluster(t, 1)
		log := slog.New(slog.NewTextHandler(&logged, nil))
		l := harness.NewLocker(t, c, redlock.WithLogger(log))
		c.Node(0).SetError(noAuth)
		time.AfterFunc(10*time.Second, func() { c.Node(0).SetError("") })

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, leader.Run(ctx, l, harness.Job, idle))
		require.NoError(t, l.Close())
		assert.Regexp(t, `(?s)not leading.*INFO msg=leading`, logged.String())
	})
}

// It is not parallel, because it redirects the default logger.
func TestACandidateThatNeverCouldCompeteSaysWhy(t *testing.T) {
	for lines, opts := range map[int][]redlock.Option{2: {harness.WithDefaultLogger()}, 0: nil} {
		synctest.Test(t, func(t *testing.T) {
			var logged strings.Builder
			harness.RedirectDefaultLog(t, slog.NewTextHandler(&logged, nil))
			c := harness.NewCluster(t, 1)
			l := harness.NewLocker(t, c, opts...)
			c.Node(0).SetError(noAuth)
			ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
			defer cancel()
			err := leader.Run(ctx, l, harness.Job, idle)
			require.ErrorIs(t, err, redlock.ErrNoQuorum)
			require.ErrorContains(t, err, "NOAUTH")
			synctest.Wait()
			assert.Equal(t, lines, strings.Count(logged.String(), "not leading"))
		})
	}
}

// It is not parallel, because it redirects the default logger.
func TestACandidateWithoutALoggerReportsThatItReachesNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		harness.RedirectDefaultLog(t, slog.NewTextHandler(&logged, nil))
		c := harness.NewCluster(t, 1)
		c.Node(0).Stop()
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		require.NoError(t, leader.Run(ctx, harness.ColdLocker(t, c, harness.WithDefaultLogger()), harness.Job, idle))
		synctest.Wait()
		assert.Equal(t, 2, strings.Count(logged.String(), "not leading"))
	})
}

// It is not parallel, because it redirects the default logger.
func TestAHealthyStandbyWithoutALoggerIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		harness.RedirectDefaultLog(t, slog.NewTextHandler(&logged, nil))
		c := harness.NewCluster(t, 1)
		c.Node(0).Set(harness.Job, "the leader's", time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		l := harness.NewLocker(t, c, harness.WithDefaultLogger())
		require.NoError(t, leader.Run(ctx, l, harness.Job, idle, redlock.WithMaxWait(time.Second)))
		synctest.Wait()
		assert.Empty(t, logged.String())
	})
}

// It is not parallel, because it redirects the default logger.
func TestALeaderWithoutALoggerReportsThatAnInnerLockIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		harness.RedirectDefaultLog(t, slog.NewTextHandler(&logged, nil))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		l := harness.NewLocker(t, harness.NewCluster(t, 1), harness.WithDefaultLogger())
		require.NoError(t, leader.Run(ctx, l, harness.Job, func(context.Context, *redlock.Lock) error { return redlock.ErrTaken }))
		synctest.Wait()
		assert.Equal(t, 1, strings.Count(logged.String(), "not leading"))
	})
}

// It is not parallel, because it redirects the default logger.
func TestALogThatBlocksDelaysNeitherAnElectionNorShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		harness.BlockDefaultLog(t)
		c := harness.NewCluster(t, 1)
		c.Node(0).Stop()
		l := harness.ColdLocker(t, c, harness.WithDefaultLogger())
		go func() { _ = leader.Run(t.Context(), l, harness.Job, idle) }()
		time.Sleep(10 * time.Second)
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(time.Minute)
		require.NotEmpty(t, c.Holders(harness.Job))
		require.NoError(t, l.Shutdown(t.Context()))
	})
}

// slowLog takes a minute for each line.
type slowLog struct{ lines int }

func (l *slowLog) Write(line []byte) (int, error) {
	time.Sleep(time.Minute)
	l.lines++
	return len(line), nil
}

func TestRunWaitsForOneLineOfASlowLog(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		var slow slowLog
		l := harness.NewLocker(t, harness.NewCluster(t, 1), redlock.WithLogger(slog.New(slog.NewTextHandler(&slow, nil))))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		terms := 0
		require.NoError(t, leader.Run(ctx, l, harness.Job, func(context.Context, *redlock.Lock) error {
			terms++
			return harness.ErrTest
		}))
		assert.Equal(t, 4, terms, "at 0, 2, 6 and 14 seconds")
		assert.Equal(t, 1, slow.lines)
	})
}

func TestCandidatesThatHaveCompetedEndWithoutAnError(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		c.Node(0).SetError(noAuth)
		ended := make(chan error)
		for range 2 { // One leads, and the other stands by.
			l := harness.ColdLocker(t, c, redlock.WithLogger(slog.New(slog.DiscardHandler)))
			go func() { ended <- leader.Run(ctx, l, harness.Job, idle) }()
		}
		time.Sleep(5 * time.Second)
		c.Node(0).SetError("")
		time.Sleep(40 * time.Second)
		c.Node(0).SetError(noAuth)
		assert.NoError(t, <-ended)
		assert.NoError(t, <-ended)
	})
}
