package admin_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file breaks the locks of living holders.

func plainLocker(t *testing.T, c *redlocktest.Cluster, opts ...redlock.Option) client {
	t.Helper()
	l, err := redlock.New(c.Addrs(), append(opts, redlock.WithDialer(c.Dial))...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return client{l, admin.Of(l)}
}

var livingHolders = map[string][]redlock.LockOption{
	"renewed":        {redlock.WithAutoRenew(true)},
	"not renewed":    {redlock.WithTTL(time.Hour)},
	"renewed rarely": {redlock.WithTTL(time.Hour), redlock.WithAutoRenew(true)},
	"a reader":       {redlock.WithTTL(time.Hour), redlock.WithShared(true)},
}

// forEachLivingHolder runs a test with the holder's lock, and an operator that has inspected it.
func forEachLivingHolder(t *testing.T, test func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock, breakLock func(context.Context) error)) {
	t.Helper()
	for kind, opts := range livingHolders {
		for _, nodes := range []int{1, 3} {
			t.Run(kind+"/"+strconv.Itoa(nodes), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c := newCluster(t, nodes)
					k, operator := acquired(t, plainLocker(t, c), job, opts...), plainLocker(t, c)
					time.Sleep(time.Second)
					s := inspected(t, operator)
					test(t, c, k, func(ctx context.Context) error { return operator.Break(ctx, s) })
				})
			})
		}
	}
}

// awaitAsRival waits for the lock in the background, and requires that k has ended when it gets it.
func awaitAsRival(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock) (wait func()) {
	t.Helper()
	var rival sync.WaitGroup
	l := plainLocker(t, c)
	rival.Go(func() {
		assert.NoError(t, l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error {
			assert.Zero(t, k.Validity(), "two holders")
			return nil
		}, redlock.WithMaxWait(time.Minute)))
	})
	return rival.Wait
}

func TestNobodyGetsABrokenLockBeforeItsHolderKnows(t *testing.T) {
	forEachLivingHolder(t, func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock, breakLock func(context.Context) error) {
		wait := awaitAsRival(t, c, k)
		assert.LessOrEqual(t, took(func() {
			require.NoError(t, breakLock(t.Context()))
			require.ErrorIs(t, k.Err(), redlock.ErrLost)
			wait()
		}), 11*time.Second)
	})
}

func TestABreakThatIsInterruptedGivesNoSecondHolder(t *testing.T) {
	forEachLivingHolder(t, func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock, breakLock func(context.Context) error) {
		defer awaitAsRival(t, c, k)()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		require.ErrorIs(t, breakLock(ctx), context.DeadlineExceeded)
	})
}

func TestNoRestartUndoesABreak(t *testing.T) {
	for _, when := range []time.Duration{0, 100 * time.Millisecond, 9900 * time.Millisecond} {
		t.Run(when.String(), func(t *testing.T) {
			forEachLivingHolder(t, func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock, breakLock func(context.Context) error) {
				restart := func() { assert.NoError(t, c.Node(0).RestartEmpty()) }
				time.AfterFunc(when+time.Millisecond, restart)
				require.NoError(t, breakLock(t.Context()))
				require.ErrorIs(t, k.Err(), redlock.ErrLost)

				restart()
				time.Sleep(20 * time.Second)
				harness.RequireFree(t, c, job)
			})
		})
	}
}

// The token is missing when the break begins, but its holder has not noticed yet.
func TestABreakWaitsForAHolderThatIsAboutToRestoreItsKey(t *testing.T) {
	forEachLivingHolder(t, func(t *testing.T, c *redlocktest.Cluster, k *redlock.Lock, breakLock func(context.Context) error) {
		conn := dialNode(t, c, 0)
		_, err := conn.Do("FLUSHALL")
		require.NoError(t, err)

		require.NoError(t, breakLock(t.Context()))
		require.ErrorIs(t, k.Err(), redlock.ErrLost)
		time.Sleep(20 * time.Second)
		harness.RequireFree(t, c, job)
	})
}

// A holder may not have seen the tombstone yet, and would restore its key. This operator cannot see the pause.
func TestTheWaitOfABreakBeginsAgainWhenItsTombstoneVanishes(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		acquired(t, plainLocker(t, c), job, redlock.WithTTL(time.Hour))
		operator, conn := plainLocker(t, c, redlock.WithoutGuard()), dialNode(t, c, 0)
		time.AfterFunc(9*time.Second, func() {
			_, err := conn.Do("FLUSHALL")
			assert.NoError(t, err)
		})
		assert.GreaterOrEqual(t, took(func() { require.NoError(t, operator.Break(t.Context(), inspected(t, operator))) }), 19*time.Second)
	})
}

func TestTwoBreaksAtOnceBothWaitForTheHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k := acquired(t, plainLocker(t, c), job, redlock.WithTTL(time.Hour))
		var operators sync.WaitGroup
		for range 2 {
			operator := plainLocker(t, c)
			s := inspected(t, operator)
			operators.Go(func() {
				if assert.NoError(t, operator.Break(t.Context(), s)) {
					assert.ErrorIs(t, k.Err(), redlock.ErrLost)
				}
			})
			time.Sleep(time.Second)
		}
		operators.Wait()
	})
}

func TestABreakWaitsNoLongerThanTheLockWouldHaveLasted(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := plainLocker(t, c)
		acquired(t, l, job, redlock.WithTTL(2*time.Second))
		assert.Equal(t, 2*time.Second, took(func() { require.NoError(t, l.Break(t.Context(), inspected(t, l))) }))
	})
}

func TestABreakOfAWholeKeyReachesAHolderWithAKeyPrefix(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k := acquired(t, plainLocker(t, c, redlock.WithKeyPrefix(job[:1])), job[1:], redlock.WithTTL(time.Hour))
		operator := plainLocker(t, c)
		require.NoError(t, operator.Break(t.Context(), inspected(t, operator)))
		require.ErrorIs(t, k.Err(), redlock.ErrLost)
	})
}

func TestANodeThatIsSilentKeepsNoHolderFromLearningOfABreak(t *testing.T) {
	const locks, broken = 400, 10
	for name, fault := range map[string]func(*testing.T, *redlocktest.Node, client){
		"it hangs": func(_ *testing.T, n *redlocktest.Node, _ client) { n.Hang() },
		"it has restarted, and stops": func(t *testing.T, n *redlocktest.Node, holder client) {
			n.SetDelay(10 * time.Millisecond)
			require.NoError(t, n.RestartEmpty())
			acquired(t, holder, "other")
			time.Sleep(100 * time.Millisecond)
			n.Stop()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				holder := plainLocker(t, c, redlock.WithNodeTimeout(9*time.Second), redlock.WithTTL(time.Hour))
				held := make([]*redlock.Lock, locks)
				for i := range held {
					held[i] = acquired(t, holder, strconv.Itoa(i))
				}
				fault(t, c.Node(0), holder)

				var operators sync.WaitGroup
				operator := plainLocker(t, c)
				for _, k := range held[locks-broken:] {
					operators.Go(func() {
						s, err := operator.Inspect(t.Context(), k.Name())
						if assert.NoError(t, err) && assert.NoError(t, operator.Break(t.Context(), s)) {
							assert.ErrorIs(t, k.Err(), redlock.ErrLost)
						}
					})
				}
				operators.Wait()
			})
		})
	}
}

func TestABreakDoesNotSucceedBesideAHolderThatItCouldNotSee(t *testing.T) {
	interrupt := func(t *testing.T, operator client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		require.ErrorIs(t, operator.Break(ctx, inspected(t, operator)), context.DeadlineExceeded)
	}

	for kind, opts := range livingHolders {
		for _, isRepeated := range []bool{false, true} {
			t.Run(kind+"/"+strconv.FormatBool(isRepeated), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c := newCluster(t, 1)
					k, operator := acquired(t, plainLocker(t, c), job, opts...), plainLocker(t, c)
					var s *admin.Status
					if isRepeated {
						interrupt(t, operator)
						s = inspected(t, operator)
					}
					_, err := dialNode(t, c, 0).Do("FLUSHALL")
					require.NoError(t, err)
					if !isRepeated {
						s = inspected(t, operator)
					}

					require.ErrorIs(t, operator.Break(t.Context(), s), redlock.ErrTaken)
					require.NoError(t, operator.Break(t.Context(), inspected(t, operator)))
					require.ErrorIs(t, k.Err(), redlock.ErrLost)
				})
			})
		}
	}
}

func TestABreakOutlastsThePauseThatAPromotedMasterHasYetToBegin(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		operator, err := admin.New(c.Addrs(), redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		defer operator.Close()
		require.NoError(t, c.Node(0).FailOver())

		s, err := operator.Inspect(t.Context(), job)
		require.NoError(t, err)
		assert.GreaterOrEqual(t, took(func() { require.NoError(t, operator.Break(t.Context(), s)) }), 38*time.Second)
	})
}

func TestABreakOutlastsADuePauseOfAnyLength(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		operator, err := admin.New(c.Addrs(), redlock.WithDialer(c.Dial), redlock.WithFailoverGuard(2*time.Minute))
		require.NoError(t, err)
		defer operator.Close()
		require.NoError(t, c.Node(0).FailOver())
		time.Sleep(5 * time.Minute)

		s, err := operator.Inspect(t.Context(), job)
		require.NoError(t, err)
		assert.Greater(t, took(func() { require.NoError(t, operator.Break(t.Context(), s)) }), 2*time.Minute)
	})
}

func TestABreakTakesAFailedReadingForNoEndOfAPause(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		operator := plainLocker(t, c)
		require.NoError(t, c.Node(0).RestartEmpty())
		s := inspected(t, operator)
		time.AfterFunc(1500*time.Millisecond, func() { c.Node(0).SetError("BUSY a script is running", "TIME") })
		time.AfterFunc(3500*time.Millisecond, func() { c.Node(0).SetError("") })

		assert.Greater(t, took(func() { require.NoError(t, operator.Break(t.Context(), s)) }), 17*time.Second)
	})
}

// No client writes a marker for the operator's key prefix, so a pause seems due.
func TestABreakTakesNoSuccessorForAHolderThatHasReturned(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		operator, err := admin.New(c.Addrs(), redlock.WithDialer(c.Dial), redlock.WithKeyPrefix(job[:1]))
		require.NoError(t, err)
		defer operator.Close()
		s, err := operator.Inspect(t.Context(), job[1:])
		require.NoError(t, err)

		successor := acquired(t, plainLocker(t, c, redlock.WithoutGuard()), job, redlock.WithTTL(time.Hour))
		require.NoError(t, operator.Break(t.Context(), s))
		require.NoError(t, successor.Renew(t.Context()))
	})
}

// A holder may still renew its lock on the former master.
func TestABreakOutlastsThePauseOfAPromotedMaster(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		operator := plainLocker(t, c)
		require.NoError(t, c.Node(0).FailOver())
		s, waiter := inspected(t, operator), plainLocker(t, c)
		var waiting sync.WaitGroup
		defer waiting.Wait()
		waiting.Go(func() {
			_, err := waiter.Acquire(t.Context(), job)
			assert.NoError(t, err)
		})

		time.Sleep(100 * time.Millisecond)
		require.NoError(t, operator.Break(t.Context(), s), "the waiter is no earlier holder")
		acquired(t, operator, "other")
	})
}

func dialNode(t *testing.T, c *redlocktest.Cluster, node int) redis.Conn {
	t.Helper()
	conn, err := redis.Dial("tcp", c.Node(node).Addr(), redis.DialContextFunc(c.Dial))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() }) // A restart may have closed it.
	return conn
}

func TestABreakWaitsForNoPauseOnMiniredis(t *testing.T) {
	t.Parallel()
	s := miniredis.RunT(t)
	t.Cleanup(s.Server().Close) // miniredis panics at an INFO that it reads during its own Close.
	l, err := redlock.New([]string{s.Addr()}, redlock.WithNodeTimeout(time.Minute))
	require.NoError(t, err)
	defer l.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
	defer cancel()
	operator := client{l, admin.Of(l)}
	require.NoError(t, operator.Break(ctx, inspected(t, operator)))
}
