package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestDoAllRenewsAndReleasesEveryName(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		require.NoError(t, newLocker(t, c).DoAll(t.Context(), []string{"b", "a"}, func(_ context.Context, k *redlock.Lock) error {
			time.Sleep(2 * redlock.DefaultTTL)
			require.Equal(t, []string{"a", "b"}, k.Names())
			requireHolders(t, c, k, 3)
			return nil
		}))
		requireFree(t, c, "a", "b")
	})
}

func TestDoHoldsTheLockWhileTheFunctionRuns(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		var kept *redlock.Lock
		var guarded context.Context
		type key struct{}
		ctx := context.WithValue(t.Context(), key{}, "value")
		err := l.Do(ctx, job, func(ctx context.Context, k *redlock.Lock) error {
			kept, guarded = k, ctx
			requireHolders(t, c, k, 3)
			require.NoError(t, ctx.Err())
			require.Equal(t, "value", ctx.Value(key{}))
			require.Equal(t, job, k.Name())
			time.Sleep(harness.Size(10*time.Minute, time.Minute)) // it is renewed
			require.NoError(t, ctx.Err())
			require.Positive(t, k.Validity())
			return nil
		})
		require.NoError(t, err)
		requireFree(t, c, job)
		require.Error(t, guarded.Err())
		requireOutcome(t, context.Cause(guarded), redlock.ErrReleased)
		requireOutcome(t, kept.Err(), redlock.ErrReleased)
		before := commands(c)
		time.Sleep(time.Hour)
		require.Equal(t, before, commands(c))
	})
}

func TestDoReturnsTheFunctionsErrorAsItIs(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		err := l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error { return errTest })
		require.Equal(t, errTest, err)
		requireFree(t, c, job)
	})
}

func TestDoReleasesWhenTheFunctionPanics(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		value := &struct{ int }{7}
		var stack string
		func() {
			defer func() {
				require.Same(t, value, recover(), "the very value")
				stack = string(debug.Stack())
			}()
			_ = l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error { explode(value); return nil })
		}()
		require.Contains(t, stack, "redlock_test.explode", "the stack is that of the panic")
		requireFree(t, c, job)
	})
}

//go:noinline
func explode(value any) { panic(value) }

func TestDoReleasesWhenTheFunctionEndsItsGoroutine(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_ = l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
				runtime.Goexit()
				return nil
			})
			t.Error("Do has returned")
		}()
		<-ended
		requireFree(t, c, job)
	})
}

func TestDoTellsThatTheLockWasLost(t *testing.T) {
	for _, own := range []error{nil, errTest} {
		t.Run(fmt.Sprint(own), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				err := l.Do(t.Context(), job, func(ctx context.Context, k *redlock.Lock) error {
					synctest.Wait()
					each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "thief", time.Hour) })
					<-ctx.Done()
					requireOutcome(t, context.Cause(ctx), redlock.ErrLost)
					requireOutcome(t, k.Err(), redlock.ErrLost)
					return own
				})
				requireOutcome(t, err, redlock.ErrLost)
				if own != nil {
					require.ErrorIs(t, err, own)
				}
				require.Equal(t, 3, c.Holders(job)["thief"])
			})
		})
	}
}

// opaqueError wraps an error without showing its text, as the errors of many programs do.
type opaqueError struct{ cause error }

func (opaqueError) Error() string   { return "the order has failed" }
func (e opaqueError) Unwrap() error { return e.cause }

func TestDoNamesALossOnceThoughTheFunctionReturnsItToo(t *testing.T) {
	for name, wrap := range map[string]func(error) error{
		"as it is":         func(cause error) error { return cause },
		"without its text": func(cause error) error { return opaqueError{cause} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				var loss error
				err := newLocker(t, newCluster(t, 1)).Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
					<-ctx.Done()
					loss = context.Cause(ctx)
					return wrap(loss)
				}, redlock.WithAutoRenew(false))
				requireOutcome(t, err, redlock.ErrLost)
				require.ErrorIs(t, err, wrap(loss))
				require.Equal(t, 1, strings.Count(err.Error(), loss.Error()), err)
			})
		})
	}
}

func TestDoTellsThatTheLockHadBeenLostAtTheRelease(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		err := l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
			synctest.Wait()
			each(c, upTo(3), func(n *redlocktest.Node) { n.Delete(job) })
			return nil // before a renewal could find out
		})
		requireOutcome(t, err, redlock.ErrLost)
	})
}

func TestDoWithoutRenewalLosesTheLockAtItsDeadline(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		err := l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			require.Equal(t, validFor(redlock.DefaultTTL), took(func() { <-ctx.Done() }))
			return nil
		}, redlock.WithAutoRenew(false))
		requireOutcome(t, err, redlock.ErrLost)
	})
}

func TestDoMayBeToldNotToHoldForever(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 3), redlock.WithMaxHold(time.Minute))
		err := l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			require.Equal(t, time.Minute, took(func() { <-ctx.Done() }))
			return nil
		})
		requireOutcome(t, err, redlock.ErrLost)
	})
}

// That a release could not be confirmed is no error of the function's.
func TestDoDoesNotMaskSuccessWithAnOutage(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		require.NoError(t, l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
			synctest.Wait()
			each(c, upTo(3), (*redlocktest.Node).Hang)
			return nil
		}))
		each(c, upTo(3), (*redlocktest.Node).Resume)
		time.Sleep(5 * time.Second)
		requireFree(t, c, job)
	})
}

func TestDoReleasesThoughItsContextHasEnded(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		ctx, cancel := context.WithCancelCause(t.Context())
		err := l.Do(ctx, job, func(ctx context.Context, _ *redlock.Lock) error {
			cancel(errTest)
			<-ctx.Done()
			require.ErrorIs(t, context.Cause(ctx), errTest)
			return ctx.Err()
		})
		require.Equal(t, context.Canceled, err)
		requireFree(t, c, job)
	})
}

func TestMaxWaitBoundsTheWaitAndNotTheWork(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		maxWait := redlock.WithMaxWait(2 * time.Second)
		require.NoError(t, l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			require.Equal(t, 2*time.Second, took(func() {
				_, err := newLocker(t, c).Acquire(ctx, job, maxWait)
				require.ErrorIs(t, err, redlock.ErrTaken)
				require.ErrorIs(t, err, context.DeadlineExceeded)
			}))
			time.Sleep(time.Minute)
			return ctx.Err()
		}, maxWait))
	})
}

func TestWhatAnotherLockMeetsIsNotTakenForOurs(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		acquired(t, newLocker(t, c), "ledger")
		l := newLocker(t, c)
		err := l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			_, err := l.TryAcquire(ctx, "ledger")
			require.ErrorIs(t, err, redlock.ErrTaken)
			return errors.Join(err, errTest)
		})
		require.NotErrorIs(t, err, redlock.ErrTaken)
		require.ErrorIs(t, err, errTest)
		var failed *redlock.QuorumError
		require.ErrorAs(t, err, &failed)
		require.Regexp(t, `(?s)^redlock: "ledger" is held by .*; this happened while "job" was held$`, err.Error())
	})
}

// Only the first of them asks the nodes.
func TestEveryRequestOfABurstLearnsWhoHoldsTheLock(t *testing.T) {
	for outcome, fault := range map[error]func(*redlocktest.Node){
		redlock.ErrTaken:    func(n *redlocktest.Node) { n.SetDelay(time.Millisecond) },
		redlock.ErrNoQuorum: (*redlocktest.Node).Stop,
	} {
		t.Run(outcome.Error(), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c, redlock.WithMaxWait(100*time.Millisecond))
				acquired(t, l, job, redlock.WithOwner("holder"))
				each(c, upTo(3), fault)
				results := make(chan error)
				for range 5 {
					go func() { results <- l.Do(t.Context(), job, nil) }()
				}
				for range 5 {
					failed := requireQuorumError(t, <-results)
					require.ErrorIs(t, failed, outcome)
					if errors.Is(outcome, redlock.ErrTaken) {
						require.Equal(t, "holder", failed.Owner)
						require.Positive(t, failed.TTL)
					}
				}
			})
		})
	}
}

func TestDoDoesNotCallTheFunctionWithoutTheLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		foreign(c, upTo(3)...)
		err := l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
			t.Error("called")
			return nil
		}, redlock.WithMaxWait(0))
		requireOutcome(t, err, redlock.ErrTaken)
		_ = requireQuorumError(t, err)
	})
}

func TestTheFunctionMayReleaseByItself(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		require.NoError(t, l.Do(t.Context(), job, func(ctx context.Context, k *redlock.Lock) error {
			require.NoError(t, k.Release(ctx))
			requireFree(t, c, job)
			require.Error(t, ctx.Err())
			return nil
		}))
	})
}

func TestDoesOnOneNameRunOneAfterAnother(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		const callers = 20
		results := make(chan error, callers)
		inside := 0 // the lock guards it, and the race detector knows
		l := newLocker(t, c)
		for i := range callers {
			if i%4 == 0 {
				l = newLocker(t, c)
			}
			go func(l *redlock.Locker) {
				results <- l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
					inside++
					if inside != 1 {
						t.Errorf("%d inside", inside)
					}
					time.Sleep(10 * time.Millisecond)
					inside--
					return nil
				})
			}(l)
		}
		for range callers {
			require.NoError(t, <-results)
		}
	})
}

func TestCloseEndsTheWorkInDoAndReleases(t *testing.T) {
	for _, own := range []error{nil, errTest} {
		for _, stops := range []time.Duration{0, time.Second - time.Millisecond, time.Minute} { // how long the work needs for it
			t.Run(fmt.Sprint(own, stops), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c := newCluster(t, 3)
					l := newLocker(t, c)
					result := make(chan error, 1)
					go func() {
						result <- l.Do(t.Context(), job, func(ctx context.Context, k *redlock.Lock) error {
							<-ctx.Done()
							requireOutcome(t, context.Cause(ctx), redlock.ErrClosed)
							requireOutcome(t, k.Err(), redlock.ErrClosed)
							time.Sleep(min(stops, time.Second-time.Millisecond))
							requireHolders(t, c, k, 3) // nobody else can have begun
							time.Sleep(max(0, stops-time.Second+time.Millisecond))
							return own
						})
					}()
					time.Sleep(time.Minute)
					bound := 2 * redlock.DefaultNodeTimeout
					require.Equal(t, min(stops, bound), took(func() { require.NoError(t, l.Close()) }))
					if stops > bound {
						require.NotEmpty(t, c.Holders(job), "the TTL will end it")
					} else {
						requireFree(t, c, job)
					}
					err := <-result
					requireOutcome(t, err, redlock.ErrClosed)
					if own != nil {
						require.ErrorIs(t, err, own)
					}
					requireFree(t, c, job)
				})
			})
		}
	}
}

func TestCloseDoesNotShortenTheMinimumHoldOfADo(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		time.AfterFunc(time.Second, func() { _ = l.Close() })
		requireOutcome(t, l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			<-ctx.Done()
			return nil
		}, redlock.WithMinHold(time.Minute)), redlock.ErrClosed)
		time.Sleep(58 * time.Second)
		require.NotEmpty(t, c.Holders(job))
		time.Sleep(2 * time.Second)
		requireFree(t, c, job)
	})
}

func TestDoSurvivesACloseFromWithin(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 3))
		err := l.Do(t.Context(), job, func(ctx context.Context, _ *redlock.Lock) error {
			require.NoError(t, l.Close())
			<-ctx.Done()
			return nil
		})
		requireOutcome(t, err, redlock.ErrClosed)
	})
}

// Others may get the lock before the minimum is over, and run the job again.
func TestDoTellsAMinimumHoldThatIsNotKept(t *testing.T) {
	for ttl, outcome := range map[time.Duration]error{
		redlock.DefaultTTL: redlock.ErrNoQuorum,
		2 * time.Minute:    nil, // the keys last for long enough by themselves
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			require.ErrorIs(t, newLocker(t, c).Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
				each(c, []int{0, 1}, (*redlocktest.Node).Stop)
				return nil
			}, redlock.WithMinHold(time.Minute), redlock.WithTTL(ttl)), outcome)
		})
	}
}
