package redlock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// The simulation judges the errors of random workloads. These scenes each need one term of the rule.

// tryFor makes a single attempt whose deadline comes after d.
func tryFor(t *testing.T, l *redlock.Locker, d time.Duration, name string, opts ...redlock.LockOption) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	_, err := l.TryAcquire(ctx, name, opts...)
	return err
}

// awaitNextAttempt returns within a millisecond of the next attempt that passes the tap.
func awaitNextAttempt(tap *harness.Wiretap) {
	for attempts := len(tap.Tokens()); len(tap.Tokens()) == attempts; {
		time.Sleep(time.Millisecond)
	}
	synctest.Wait() // The attempt may have begun in this very instant, and not yet have reached every node.
}

func requireOnlyTheDeadline(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NoError(t, requireQuorumError(t, err).Outcome)
}

func TestACallerWithoutAReplyHearsOfAPauseUntilItIsOver(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := restarted(t, 1)
		l := guardedLocker(t, c)
		require.ErrorAs(t, tryFor(t, l, time.Second, "other"), new(*pool.PausedError))
		c.Node(0).SetReplyDelay(10 * time.Millisecond)

		time.Sleep(100 * time.Millisecond)
		err := tryFor(t, l, time.Millisecond, job)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.ErrorAs(t, err, new(*pool.PausedError))
		assert.InDelta(t, guardPause-100*time.Millisecond, requireQuorumError(t, err).Pause, float64(10*time.Millisecond))

		time.Sleep(guardPause)
		requireOnlyTheDeadline(t, tryFor(t, l, time.Millisecond, job))
	})
}

// The server's clock jumps ahead.
func TestAGrantShowsThatAPauseHasEndedEarly(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := restarted(t, 1)
		l := guardedLocker(t, c)
		require.ErrorAs(t, tryFor(t, l, time.Second, "other"), new(*pool.PausedError))

		c.Node(0).SetClock(guardPause + time.Second)
		require.NoError(t, tryFor(t, l, time.Second, "other"))
		c.Node(0).SetReplyDelay(10 * time.Millisecond)
		requireOnlyTheDeadline(t, tryFor(t, l, time.Millisecond, job))
	})
}

// The node restarts with its data, and only a call for another name meets the pause.
func TestAWaiterBehindAHolderGetsInAPauseWhatAnAttemptWould(t *testing.T) {
	for name, locker := range map[string]func(*testing.T, *redlocktest.Cluster, ...redlock.Option) *redlock.Locker{
		"failover": guardedLocker, "restart": restartGuarded,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := locker(t, c)
				_, err := l.Acquire(t.Context(), "warm-up") // This waits out the pause at the first use.
				require.NoError(t, err)
				held(t, c)

				got := wait(t.Context(), l, redlock.WithMaxWait(2*time.Second), slowPoll)
				time.Sleep(time.Second)
				each(c, upTo(3), func(n *redlocktest.Node) { require.NoError(t, n.Restart()) })
				time.Sleep(500 * time.Millisecond)
				require.Positive(t, requireQuorumError(t, tryFor(t, l, time.Second, "other")).Pause)

				require.ErrorIs(t, (<-got).err, redlock.ErrTaken)
				require.ErrorIs(t, tryFor(t, l, time.Second, job), redlock.ErrTaken)
			})
		})
	}
}

// stalled is the context of a process that has stood still from its deadline until it ends.
type stalled struct {
	context.Context //nolint:containedctx // It is one.
	deadline        time.Time
}

func (s stalled) Deadline() (time.Time, bool) { return s.deadline, true }

func TestRepliesThatAStalledProcessHasNotReadAreNoOutage(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).SetReplyDelay(201 * time.Millisecond)

		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err := l.Acquire(stalled{ctx, time.Now().Add(20 * time.Millisecond)}, job)
		requireOnlyTheDeadline(t, err)
	})
}

// The attempt outlasts the node timeout, because it waits for the guard's proof.
func TestACancelledCallerHearsOfAServerThatHangsUnderTheFailoverGuard(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := guardedLocker(t, c)
		_, err := l.Acquire(t.Context(), "warm-up", redlock.WithAutoRenew(false))
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		c.Node(0).Hang()
		defer c.Node(0).Resume()

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err = l.Acquire(ctx, job)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

func TestACancelledCallerBlamesNoNodeForAShortDelay(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).SetReplyDelay(300 * time.Millisecond)

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(200*time.Millisecond, cancel)
		_, err := l.Acquire(ctx, job)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

// Replies to other calls keep coming, each after the same delay.
func TestAnAttemptThatIsOverdueIsAnOutageThoughTheNodeIsNotSilent(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		awayBy(t, c, time.Millisecond, l)
		c.Node(0).SetReplyDelay(300 * time.Millisecond)

		wait(t.Context(), l)
		time.Sleep(20 * time.Millisecond)
		require.ErrorIs(t, tryFor(t, l, 290*time.Millisecond, "other"), redlock.ErrNoQuorum)
	})
}

func TestOnlyTheShardsThatACallerNeedsCanBeItsOutage(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(3, 0)
	require.NoError(t, err)
	l, err := redlock.New(c.Addrs()[:1], redlock.WithoutGuard(), redlock.WithNodeTimeout(time.Minute), redlock.WithTTL(time.Hour))
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()

	// The slots of "b" and "a" are on the first and the third shard.
	for _, name := range []string{"b", "a", "{b}/1"} {
		_, err := l.TryAcquire(t.Context(), name)
		require.NoError(t, err)
	}
	_, err = c.Shards[2].Master.Do("CLIENT", "PAUSE", time.Minute.Milliseconds(), "WRITE")
	require.NoError(t, err)
	defer c.Shards[2].Master.Do("CLIENT", "UNPAUSE") //nolint:errcheck // It only lets Close end sooner.

	// A busy machine can make any shard overdue for a moment, so each call is repeated.
	briefly := redlock.WithMaxWait(200 * time.Millisecond)
	endsWith := func(want error, call func() (*redlock.Lock, error)) {
		t.Helper()
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			_, err := call()
			assert.ErrorIs(t, err, want)
		}, 15*time.Second, time.Millisecond)
	}
	endsWith(redlock.ErrNoQuorum, func() (*redlock.Lock, error) { return l.Acquire(t.Context(), "a", briefly) })
	endsWith(redlock.ErrTaken, func() (*redlock.Lock, error) { return l.Acquire(t.Context(), "b", briefly) })
	endsWith(redlock.ErrTaken, func() (*redlock.Lock, error) { return semaphore.Acquire(t.Context(), l, "{b}", 1, briefly) })
}

func TestACallerWithoutAnAttemptLearnsWhyTheNodesCannotVote(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		held(t, c)
		got := wait(t.Context(), l, redlock.WithMaxWait(1300*time.Millisecond), slowPoll)

		time.Sleep(time.Second)
		c.Node(0).Stop()
		require.ErrorIs(t, tryFor(t, l, time.Second, "other"), redlock.ErrNoQuorum)

		err := (<-got).err
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.ErrorContains(t, err, "connection refused ("+c.Node(0).Addr()+")")
	})
}

// The connection breaks under the last attempt of the first caller, which has left by then.
func TestALateFailureDoesNotEndTheWaitForAPause(t *testing.T) {
	const ms = time.Millisecond
	for limit := 1000 * ms; limit < 1100*ms; limit += 7 * ms {
		synctest.Test(t, func(t *testing.T) {
			c := restarted(t, 1)
			l := guardedLocker(t, c)
			require.ErrorAs(t, tryFor(t, l, time.Second, "other"), new(*pool.PausedError))
			c.Node(0).SetReplyDelay(40 * ms)
			time.AfterFunc(limit+2*ms, c.Node(0).DropConnections)

			opts := []redlock.LockOption{redlock.WithMaxWait(limit), redlock.WithWaitForGuard(true)}
			first := wait(t.Context(), l, opts...)
			time.Sleep(35 * ms)
			second := wait(t.Context(), l, opts...)

			require.NotErrorIs(t, (<-first).err, redlock.ErrNoQuorum, limit)
			require.NotErrorIs(t, (<-second).err, redlock.ErrNoQuorum, limit)
		})
	}
}

func TestCallersThatWaitForLessThanARoundTripHearOfFullNodes(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		awayBy(t, c, 20*ms, l)
		c.Node(0).SetError("ERR no attempt succeeds")

		// The first head gives up at 15 ms, and the answer to its attempt comes at 20 ms. That to the
		// attempt of the second head is due at 35 ms.
		wait(t.Context(), l, redlock.WithMaxWait(15*ms))
		time.Sleep(ms)
		wait(t.Context(), l, redlock.WithMaxWait(time.Second))
		time.Sleep(21 * ms)
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(5*ms))
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.ErrorContains(t, err, "no attempt succeeds")
	})
}

// Each head has less than a round trip left, so its queue hears only from late replies.
func TestABusyQueueKeepsHearingOfAHolderThatWakesNobody(t *testing.T) {
	const ms = time.Millisecond
	for name, permits := range map[string]int{"a lock": 0, "a permit": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				awayBy(t, c, 60*ms, l)
				each(c, upTo(3), func(n *redlocktest.Node) {
					n.Set(job, "another library", time.Hour)
					n.Set(job+"/1", "another library", time.Hour)
				})

				callers := stream{wait: 200 * ms, gap: 11 * ms, cancels: true, permits: permits}
				requireEach(t, callers.send(t.Context(), l, 200*ms, 2*time.Second), redlock.ErrTaken)
			})
		})
	}
}

// The first caller gets the lock, and releases it. All later ones are cancelled while they join the queue.
func TestAWinnerIsForgottenThoughNoLaterHeadMakesAnAttempt(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		awayBy(t, c, 10*ms, l)

		callers := stream{wait: 20 * ms, gap: 3 * ms, cancels: true}
		for _, err := range callers.send(t.Context(), l, 100*ms, 300*ms) {
			require.NotErrorIs(t, err, redlock.ErrTaken)
		}
	})
}

// The key vanishes with the guard's marker. The second caller then joins behind other processes.
func TestOtherWaitersDoNotHideAPause(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := guardedLocker(t, c)
		_, err := l.Acquire(t.Context(), "warm-up") // This waits out the pause at the first use.
		require.NoError(t, err)
		held(t, c)
		awayBy(t, c, 10*ms, l)
		for range 3 {
			wait(t.Context(), guardedLocker(t, c), slowPoll)
		}
		time.Sleep(100 * ms)

		wait(t.Context(), l, redlock.WithMaxWait(100*ms), slowPoll)
		synctest.Wait()
		second := wait(t.Context(), l, redlock.WithMaxWait(125*ms), slowPoll)
		time.Sleep(50 * ms)
		require.True(t, c.Node(0).Delete(job))
		require.True(t, c.Node(0).Delete("redlock:guard:"))
		require.ErrorAs(t, tryFor(t, l, time.Second, "other"), new(*pool.PausedError))

		require.ErrorAs(t, (<-second).err, new(*pool.PausedError))
	})
}

// The attempt waits a little for the third node's reply, in order to report all causes.
func TestAnAttemptThatHasFailedIsAnOutageThoughItsCallerHasLeft(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(2), func(n *redlocktest.Node) { n.SetError("ERR no attempt succeeds") })
		c.Node(2).SetReplyDelay(20 * time.Millisecond)
		require.ErrorIs(t, tryFor(t, l, 10*time.Millisecond, job), redlock.ErrNoQuorum)
	})
}

// The first attempt waits for its connection, so its rollback withdraws it.
func TestAnAttemptThatWasNeverSentIsNoOutage(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		c.Node(0).SetReplyDelay(20 * ms)
		l := coldLocker(t, c)

		first := wait(t.Context(), l, redlock.WithMaxWait(5*ms))
		time.Sleep(ms)
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(30*ms))
		requireOnlyTheDeadline(t, err)
		requireOnlyTheDeadline(t, (<-first).err)
	})
}

// Two nodes fail the first attempt at 20 ms, and are well afterwards. The third replies to it at 45 ms.
func TestASlowNodeDoesNotProlongAnOutageOfTheOthers(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		awayBy(t, c, 20*ms, l)
		c.Node(2).SetReplyDelay(45 * ms)
		each(c, upTo(2), func(n *redlocktest.Node) { n.SetError("ERR no attempt succeeds") })

		wait(t.Context(), l, redlock.WithMaxWait(5*ms))
		time.Sleep(ms)
		each(c, upTo(2), func(n *redlocktest.Node) {
			n.SetError("")
			n.SetReplyDelay(60 * ms)
		})
		wait(t.Context(), l)

		time.Sleep(42 * ms)
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(5*ms))
		requireOnlyTheDeadline(t, err)
	})
}

// One node fails the first attempt at 20 ms, and is well afterwards. The others time out at 500 ms, and one
// of them replies at 530 ms. The last caller comes after that, when two nodes can vote again.
func TestAReplyAfterATimeoutDoesNotProlongAnOutage(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		awayBy(t, c, 20*ms, l)
		c.Node(0).SetError("ERR no attempt succeeds")
		c.Node(1).SetReplyDelay(time.Second)
		c.Node(2).Hang()
		time.AfterFunc(510*ms, c.Node(2).Resume)

		// The first head leaves at 5 ms, and the second at 490 ms. The third has no quorum until 550 ms.
		wait(t.Context(), l, redlock.WithMaxWait(5*ms))
		time.Sleep(ms)
		c.Node(0).SetError("")
		wait(t.Context(), l, redlock.WithMaxWait(489*ms))
		time.Sleep(479 * ms)
		c.Node(0).SetReplyDelay(60 * ms)
		wait(t.Context(), l)

		time.Sleep(55 * ms)
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(5*ms))
		requireOnlyTheDeadline(t, err)
	})
}

// One node fails the first attempt at 20 ms, and another times it out at 500 ms. In between, the
// second head has seen the holder on two nodes. The third head has no reply when the last caller leaves.
func TestALateFailureDoesNotReviveAnOutageThatALaterAttemptHasDisproved(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		awayBy(t, c, 20*ms, l)
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "another library", time.Hour) })
		c.Node(0).SetError("ERR no attempt succeeds")
		c.Node(1).SetReplyDelay(time.Second)

		wait(t.Context(), l, redlock.WithMaxWait(5*ms))
		time.Sleep(ms)
		c.Node(0).SetError("")
		wait(t.Context(), l, redlock.WithMaxWait(489*ms))
		time.Sleep(484 * ms)
		wait(t.Context(), l)

		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(20*ms))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

// Two nodes fail every attempt, one of them only after 300 ms. The second head's attempt ends without
// that node's vote. The first head's attempt has its vote just before the last caller leaves.
func TestAnAttemptWithoutAQuorumOfRepliesDisprovesNoOutage(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		awayBy(t, c, 20*ms, l)
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "another library", time.Hour) })
		each(c, upTo(2), func(n *redlocktest.Node) { n.SetError("ERR no attempt succeeds") })
		c.Node(1).SetReplyDelay(300 * ms)
		rarely := redlock.WithRetryDelay(time.Second, time.Second)

		wait(t.Context(), l, rarely, redlock.WithMaxWait(5*ms))
		time.Sleep(ms)
		wait(t.Context(), l, rarely, redlock.WithMaxWait(289*ms))
		time.Sleep(284 * ms)
		wait(t.Context(), l, rarely)
		time.Sleep(10 * ms)

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*ms, cancel)
		_, err := l.Acquire(ctx, job, rarely)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

// One node fails a single attempt, and another hangs. The next head's join shows the holder on two
// nodes. Half a second later, the abandoned attempt times out.
func TestALateFailureDoesNotReviveAnOutageThatAJoinHasDisproved(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		tap := harness.NewWiretap(c)
		l := newLocker(t, c, redlock.WithDialer(tap.Dial))
		awayBy(t, c, 20*ms, l)
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "another library", time.Hour) })
		rarely := redlock.WithRetryDelay(time.Second, time.Second)

		first, cancelFirst := context.WithCancel(t.Context())
		second, cancelSecond := context.WithCancel(t.Context())
		wait(first, l, rarely)
		time.Sleep(950 * ms)
		wait(second, l, rarely)

		c.Node(0).SetError("ERR no attempt succeeds")
		c.Node(1).Hang()
		defer c.Node(1).Resume()
		awaitNextAttempt(tap)
		time.Sleep(ms)
		c.Node(0).SetError("")
		cancelFirst()

		time.Sleep(485 * ms)
		wait(t.Context(), l, rarely)
		time.Sleep(ms)
		time.AfterFunc(5*ms, cancelSecond)
		_, err := l.Acquire(t.Context(), job, rarely, redlock.WithMaxWait(20*ms))
		require.ErrorIs(t, err, redlock.ErrTaken)
		require.NotErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

// Two nodes refuse the cancelled head's attempt at 20 ms, and the third at 45 ms. The last caller comes in between.
func TestASlowNodeDoesNotConfirmAHolderAgain(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		tap := harness.NewWiretap(c)
		l := newLocker(t, c, redlock.WithDialer(tap.Dial))
		awayBy(t, c, 20*ms, l)
		c.Node(2).SetReplyDelay(45 * ms)
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "another library", time.Hour) })

		// Polls are so rare that none is under way when the second caller comes.
		rarely := redlock.WithRetryDelay(400*ms, 400*ms)
		ctx, cancel := context.WithCancel(t.Context())
		wait(ctx, l, rarely)
		time.Sleep(350 * ms)
		wait(t.Context(), l, rarely)
		awaitNextAttempt(tap)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(60 * ms) })
		cancel()

		time.Sleep(40 * ms)
		_, err := l.Acquire(t.Context(), job, rarely, redlock.WithMaxWait(10*ms))
		requireOnlyTheDeadline(t, err)
	})
}

// During a move, the new node refuses the first attempt at 20 ms, and the previous one fails it at 30 ms.
func TestALateFailureAfterARefusalShowsAnOutage(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 2)
		l := deploy(c, []int{0}).from(t, deploy(c, []int{1})).locker(t)
		awayBy(t, c, 20*ms, l)
		c.Node(0).Set(job, "a stray key", time.Hour)
		c.Node(1).SetReplyDelay(30 * ms)
		c.Node(1).SetError("ERR no attempt succeeds")

		wait(t.Context(), l, redlock.WithMaxWait(5*ms))
		time.Sleep(ms)
		each(c, upTo(2), func(n *redlocktest.Node) { n.SetReplyDelay(60 * ms) })
		wait(t.Context(), l)

		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(35*ms))
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

// The head polls, and is cancelled during an attempt. The next head's replies take too long for the last caller.
func TestALateRefusalConfirmsAHolder(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		tap := harness.NewWiretap(c)
		l := newLocker(t, c, redlock.WithDialer(tap.Dial))
		awayBy(t, c, 20*ms, l)
		c.Node(0).Set(job, "another library", time.Hour)

		ctx, cancel := context.WithCancel(t.Context())
		wait(ctx, l)
		time.Sleep(time.Second)
		wait(t.Context(), l)
		awaitNextAttempt(tap)
		c.Node(0).SetReplyDelay(60 * ms)
		cancel()

		time.Sleep(5 * ms)
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(25*ms))
		require.ErrorIs(t, err, redlock.ErrTaken)
	})
}

func TestAnOutageNamesANodeThatHasFailedSinceItsVote(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 3)
		l := harness.NewLocker(t, c)
		require.NoError(t, tryFor(t, l, time.Second, "other"))
		synctest.Wait()
		c.Node(1).SetReplyDelay(100 * time.Millisecond)
		c.Node(2).Stop()

		time.AfterFunc(10*time.Millisecond, func() {
			c.Node(0).Stop()
			assert.Error(t, tryFor(t, l, time.Millisecond, "another"), "by which the pool learns of it")
		})
		err := tryFor(t, l, 20*time.Millisecond, job)

		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		assert.Equal(t, 2, requireQuorumError(t, err).Failed, "%v", err)
	})
}
