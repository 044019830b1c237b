package redlock_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestValidityIsTheTTLLessElapsedTimeAndDrift(t *testing.T) {
	const ms = time.Millisecond
	tests := []struct {
		ttl    time.Duration
		factor float64
		delays []time.Duration // of the nodes
		// The quorum's slowest node is what it took.
		took time.Duration
	}{
		{10 * time.Second, 0.01, []time.Duration{0, 0, 0, 0, 0}, 0},
		{10 * time.Second, 0.01, []time.Duration{10 * ms, 20 * ms, 30 * ms, 40 * ms, 50 * ms}, 30 * ms},
		{10 * time.Second, 0.01, []time.Duration{50 * ms, 1 * ms, 40 * ms, 7 * ms, 30 * ms}, 30 * ms},
		{10 * time.Second, 0, []time.Duration{0, 0, 400 * ms, 450 * ms, 460 * ms}, 400 * ms},
		{time.Second, 0.5, []time.Duration{3 * ms, 4 * ms, 5 * ms, 5 * ms, 5 * ms}, 5 * ms},
		{10 * ms, 0.01, []time.Duration{2 * ms, 2 * ms, 2 * ms, 2 * ms, 2 * ms}, 2 * ms},
		{time.Second, 0.25, []time.Duration{9 * ms}, 9 * ms},
		{30 * time.Second, 0.001, []time.Duration{1 * ms, 2 * ms, 3 * ms}, 2 * ms},
	}
	for _, test := range tests {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, len(test.delays))
				l := newLocker(t, c, redlock.WithDriftFactor(test.factor))
				for i, d := range test.delays {
					// Half of it on the way back: all of it must count.
					c.Node(i).SetDelay(d / 2)
					c.Node(i).SetReplyDelay(d - d/2)
				}
				var k *redlock.Lock
				require.Equal(t, test.took, took(func() { k = acquired(t, l, job, redlock.WithTTL(test.ttl)) }))

				drift := time.Duration(math.Ceil(float64(test.ttl)*test.factor)) + 2*ms
				want := test.ttl - test.took - drift
				require.Equal(t, want, k.Validity())

				time.Sleep(want / 2)
				require.Equal(t, want-want/2, k.Validity(), "it runs down")
				time.Sleep(want - want/2 - 1)
				require.Equal(t, time.Duration(1), k.Validity())
				require.NoError(t, k.Err())
				time.Sleep(time.Nanosecond)
				require.Zero(t, k.Validity())
				requireOutcome(t, k.Err(), redlock.ErrLost)
				time.Sleep(time.Hour)
				require.Zero(t, k.Validity(), "never negative")
			})
		})
	}
}

func TestALockThatOthersMayHaveIsNotValid(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l, other := newLocker(t, c), newLocker(t, c)
		each(c, upTo(5), func(n *redlocktest.Node) { n.SetDelay(5 * time.Millisecond) })
		k := acquired(t, l, job)
		_, err := other.Acquire(t.Context(), job)
		require.NoError(t, err)
		require.Zero(t, k.Validity())
	})
}

func TestAReplyLaterThanTheTTLIsNoLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		each(c, []int{0, 1, 2}, func(n *redlocktest.Node) { n.SetReplyDelay(300 * time.Millisecond) })
		elapsed := took(func() {
			_, err := l.TryAcquire(t.Context(), job, redlock.WithTTL(100*time.Millisecond))
			requireOutcome(t, err, redlock.ErrNoQuorum)
			failed := requireQuorumError(t, err)
			require.Equal(t, 2, failed.Granted)
			require.ErrorContains(t, err, "too little of the TTL was left before enough nodes had replied")
		})
		require.Equal(t, validFor(100*time.Millisecond), elapsed, "there is no point in waiting any longer")
		time.Sleep(10 * time.Millisecond) // shorter than what is left of the TTL
		requireFree(t, c, job)
	})
}

func TestAnAttemptThatOutlastsTheMaximumHoldSaysSo(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).SetReplyDelay(40 * time.Millisecond)
		_, err := l.TryAcquire(t.Context(), job, redlock.WithMaxHold(30*time.Millisecond))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		require.ErrorContains(t, err, "too little of the maximum hold was left")
	})
}

// The maximum hold ends no lease, so here only the caller's own look at the clock can turn the lock down.
func TestALockWithoutAnyValidityIsNotHandedOut(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		const roundTrip = 40 * time.Millisecond
		c.Node(0).SetReplyDelay(roundTrip)

		_, err := l.TryAcquire(t.Context(), job, redlock.WithMaxHold(roundTrip))
		requireOutcome(t, err, redlock.ErrNoQuorum)

		time.Sleep(time.Second) // for the rollback
		k, err := l.TryAcquire(t.Context(), job, redlock.WithMaxHold(roundTrip+time.Nanosecond))
		require.NoError(t, err)
		require.Equal(t, time.Nanosecond, k.Validity())
	})
}

// starvedContext delays its caller at each wait, as a lack of CPU does.
type starvedContext struct{ context.Context } //nolint:containedctx // It is a context.

func (c starvedContext) Done() <-chan struct{} {
	time.Sleep(time.Second)
	return c.Context.Done()
}

func TestAGrantAfterTheNodeTimeoutIsNotBlamedOnTheTTL(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c, redlock.WithNodeTimeout(500*time.Millisecond))
		c.Node(0).SetReplyDelay(600 * time.Millisecond)
		_, err := l.TryAcquire(starvedContext{t.Context()}, job)
		requireOutcome(t, err, redlock.ErrNoQuorum)
		require.ErrorContains(t, err, "only after the node timeout")
	})
}

func TestAReplyTooLateForTheMinimumValidityIsNoLock(t *testing.T) {
	const late = 88 * time.Millisecond
	for _, test := range []struct {
		delay time.Duration
		won   bool
	}{{late - time.Millisecond, true}, {late + time.Millisecond, false}} {
		t.Run(test.delay.String(), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				l := newLocker(t, c)
				each(c, upTo(5), func(n *redlocktest.Node) { n.SetReplyDelay(test.delay) })
				least := validFor(time.Second) - late
				k, err := l.TryAcquire(t.Context(), job, redlock.WithTTL(time.Second), redlock.WithMinValidity(least))
				if test.won {
					require.NoError(t, err)
					require.GreaterOrEqual(t, k.Validity(), least)
					return
				}
				requireOutcome(t, err, redlock.ErrNoQuorum)
				_ = requireQuorumError(t, err)
				requireFree(t, c, job)
			})
		})
	}
}

// The machine sleeps while the deciding vote is on its way, so no timer says
// that the time is up: the clock must be read again when the vote is there.
func TestValidityIsCheckedAgainAfterTheDecidingVote(t *testing.T) {
	left := validFor(redlock.DefaultTTL) - 50*time.Millisecond // when the vote is there
	for _, test := range []struct {
		slept time.Duration
		min   time.Duration
		won   bool
		stray bool // one node has a key that nobody deletes: that is no contention
	}{
		{time.Second, 0, true, false},
		{left, 0, false, false},
		{left - time.Millisecond, 0, true, false},
		{30 * time.Second, 0, false, false},
		{time.Second, left - time.Second, true, false},
		{time.Second, left - time.Second + time.Millisecond, false, false},
		{time.Second, left - time.Second + time.Millisecond, false, true},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				bent := newBentClock()
				l := newLocker(t, c, withClock(bent))
				each(c, upTo(5), func(n *redlocktest.Node) { n.SetReplyDelay(50 * time.Millisecond) })
				if test.stray {
					c.Node(0).Set(job, redsyncs, time.Hour)
					c.Node(0).SetReplyDelay(0)
				}
				time.AfterFunc(25*time.Millisecond, func() { bent.Sleep(test.slept) })
				k, err := l.TryAcquire(t.Context(), job, redlock.WithMinValidity(test.min))
				if test.won {
					require.NoError(t, err)
					require.Equal(t, left-test.slept, k.Validity())
					return
				}
				requireOutcome(t, err, redlock.ErrNoQuorum)
				_ = requireQuorumError(t, err)
				require.ErrorContains(t, err, "the nodes replied so late")
				c.Node(0).Delete(job)
				time.Sleep(100 * time.Millisecond) // after a long sleep, the release waits for new connections
				requireFree(t, c, job)
			})
		})
	}
}

func TestALockEndsWhileTheMachineSleeps(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		bent := newBentClock()
		l := newLocker(t, c, withClock(bent))
		k := acquired(t, l, job)
		bent.Sleep(time.Minute)
		before := commands(c)
		require.Zero(t, k.Validity())
		requireOutcome(t, k.Renew(t.Context()), redlock.ErrLost)
		requireOutcome(t, k.Err(), redlock.ErrLost)
		require.Equal(t, before, commands(c))
	})
}

// The clocks of clients differ from those of the nodes by as much as the drift
// factor allows, and from each other by twice that.
func TestThereIsOneHolderThoughClocksRunAtDifferentRates(t *testing.T) {
	const slow, fast = 1 - redlock.DefaultDriftFactor, 1 / (1 - redlock.DefaultDriftFactor)
	const ttl = time.Minute
	for _, rates := range [][2]float64{{slow, slow}, {slow, 1}, {slow, fast}, {1, fast}, {fast, slow}} {
		for name, prepare := range map[string]func(*redlocktest.Cluster){
			"the TTL ends": func(*redlocktest.Cluster) {},
			"the nodes forget": func(c *redlocktest.Cluster) {
				each(c, upTo(3), func(n *redlocktest.Node) { _ = n.RestartEmpty() })
			},
		} {
			t.Run(fmt.Sprintf("%s, %.2f", name, rates), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c := newCluster(t, 3)
					time.Sleep(2 * ttl)
					var lockers [2]*redlock.Locker
					for i, rate := range rates {
						lockers[i] = newLocker(t, c, withClock(harness.RatedClock{Clock: clock.System(), Rate: rate}),
							redlock.WithTTL(ttl), redlock.WithRestartGuard(ttl), redlock.WithOutageTolerance(3*ttl))
					}
					first := acquired(t, lockers[0], job)
					prepare(c)
					second, err := lockers[1].Acquire(t.Context(), job)
					require.NoError(t, err)
					require.Zero(t, first.Validity(), "the other has %v left", second.Validity())
				})
			})
		}
	}
}

func TestEachAttemptCountsItsOwnTime(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		holder := newLocker(t, c)
		acquired(t, holder, job, redlock.WithTTL(20*time.Second))
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetDelay(10 * time.Millisecond) })
		k, err := l.Acquire(t.Context(), job)
		require.NoError(t, err)
		require.Equal(t, validFor(redlock.DefaultTTL)-10*time.Millisecond, k.Validity(),
			"counted from the attempt that won, not from the first")
	})
}
