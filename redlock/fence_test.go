package redlock_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const fenceOf = "redlock:fence:"

// fenced acquires and releases, and returns the number.
func fenced(t *testing.T, l *redlock.Locker, names ...string) uint64 {
	t.Helper()
	k, err := l.AcquireAll(t.Context(), names, redlock.WithFencing(true))
	require.NoError(t, err)
	require.NoError(t, k.Release(t.Context()))
	return k.FencingToken()
}

func TestFencingTokensGrow(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		t.Run(fmt.Sprintf("%d nodes", n), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				l := newLocker(t, newCluster(t, n))
				last := uint64(0)
				for range 50 {
					number := fenced(t, l, job)
					require.Greater(t, number, last)
					require.Less(t, number, uint64(1)<<53)
					last = number
				}
				require.GreaterOrEqual(t, last, uint64(time.Now().UnixMicro()), "they begin at the wall clock")
			})
		})
	}
}

func TestAnHourBetweenClocksDoesNotMatter(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		last := uint64(0)
		for _, off := range []time.Duration{0, time.Hour, 0, -time.Hour, time.Hour, -100 * 365 * 24 * time.Hour, 0} {
			each(c, upTo(1+rand.N(5)), func(n *redlocktest.Node) { n.SetClock(off) })
			for range 3 {
				number := fenced(t, l, job)
				require.Greater(t, number, last, "clocks off by %v", off)
				last = number
			}
		}
	})
}

func TestANodeInTheFarFutureDoesNotUseTheNumbersUp(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		c.Node(1).SetClock(280 * 365 * 24 * time.Hour)
		l := newLocker(t, c)
		number := fenced(t, l, job)
		require.LessOrEqual(t, number, uint64(1)<<52)
		require.Greater(t, fenced(t, l, job), number)
	})
}

func TestNodesThatAgreeCostOneRoundTrip(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		for i := range 5 { // no two clocks are alike
			c.Node(i).SetDelay(10 * time.Millisecond)
			c.Node(i).SetClock(time.Duration(i) * 100 * time.Millisecond)
		}
		before := calls(c)
		for i := range 3 {
			require.Equal(t, 10*time.Millisecond, took(func() {
				acquired(t, l, fmt.Sprint(job, i), redlock.WithFencing(true))
			}))
		}
		for i, n := range calls(c) {
			require.Equal(t, before[i]+3, n)
		}
	})
}

// setCounters gives the nodes counters far ahead of the clocks.
func setCounters(c *redlocktest.Cluster, name string, counters ...uint64) {
	for i, number := range counters {
		if number > 0 {
			c.Node(i).Set(fenceOf+name, strconv.FormatUint(number, 10), time.Hour)
		}
	}
}

const ahead = uint64(4e15)

func TestNodesThatDisagreeAreBroughtIntoLine(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		// The first three decide; for the two that come later nobody waits.
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetDelay(10 * time.Millisecond) })
		each(c, []int{3, 4}, func(n *redlocktest.Node) { n.SetDelay(15 * time.Millisecond) })
		setCounters(c, job, ahead, ahead+7, ahead)
		before := calls(c)
		var k *redlock.Lock
		require.Equal(t, 20*time.Millisecond, took(func() { k = acquired(t, l, job, redlock.WithFencing(true)) }))
		require.Equal(t, ahead+8, k.FencingToken())
		require.Equal(t, validFor(redlock.DefaultTTL)-20*time.Millisecond, k.Validity(), "the second round counts")
		time.Sleep(15 * time.Millisecond)
		for i, n := range calls(c) {
			want := 2
			if i == 1 {
				want = 1 // the number is this node's
			}
			require.Equal(t, before[i]+want, n)
			value, ttl, _ := c.Node(i).Get(fenceOf + job)
			require.Equal(t, fmt.Sprint(ahead+8), value)
			require.GreaterOrEqual(t, ttl, 24*time.Hour-time.Second)
		}
	})
}

// The largest number is on one node only, and that node is lost for good
// before the next holder comes.
func TestANumberOutlivesTheNodeThatGaveIt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		setCounters(c, job, ahead)
		// Node 0 is among the first to answer, and decides.
		each(c, []int{3, 4}, func(n *redlocktest.Node) { n.SetDelay(time.Millisecond) })
		k := acquired(t, l, job, redlock.WithFencing(true))
		require.Equal(t, ahead+1, k.FencingToken())
		released(t, k)
		for _, other := range []int{1, 2} {
			c.Node(0).Stop()
			c.Node(other).Stop()
			require.Greater(t, fenced(t, l, job), ahead+1)
			require.NoError(t, c.Node(other).Restart())
			time.Sleep(2 * time.Second)
		}
	})
}

// The shortest history in which two locks could get one number, if keys vanish before
// their TTL: two attempts overlap, each node sees one of them first, and both
// arrive at one number. The node that both of them need for it must refuse the
// second, though it holds the key.
func TestOverlappingAttemptsNeverGetTheSameNumberThoughKeysVanish(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		first, second := newLocker(t, c), newLocker(t, c)
		setCounters(c, job, ahead+1, ahead+1, ahead)
		each(c, []int{0, 1}, func(n *redlocktest.Node) { n.SetDelay(50 * time.Millisecond) })
		over := make(chan error)
		go func() { // gets ahead+1 from node 2 at once
			_, err := first.TryAcquire(t.Context(), job, redlock.WithFencing(true))
			over <- err
		}()
		time.Sleep(10 * time.Millisecond) // so that node 0 has it before the next

		require.True(t, c.Node(2).Delete(job))
		c.Node(1).SetDelay(0)
		k := acquired(t, second, job, redlock.WithFencing(true)) // from nodes 1 and 2
		require.Equal(t, ahead+2, k.FencingToken())

		require.True(t, c.Node(1).Delete(job))
		c.Node(1).SetReplyDelay(200 * time.Millisecond)
		// Now the first attempt gets ahead+2 from node 0, and ahead+3 from node 1
		// without hearing of it; so it asks both to confirm ahead+2.
		requireOutcome(t, <-over, redlock.ErrNoQuorum)
		value, _, _ := c.Node(1).Get(fenceOf + job)
		require.Equal(t, fmt.Sprint(ahead+3), value, "the history went another way")
	})
}

func TestANumberThatCannotBeConfirmedIsNoLock(t *testing.T) {
	others := []int{0, 2, 3, 4} // at most two nodes have returned the number: no quorum
	for name, strike := range map[string]struct {
		do   func(c *redlocktest.Cluster)
		cost time.Duration
	}{
		"keys deleted": {func(c *redlocktest.Cluster) {
			each(c, others, func(n *redlocktest.Node) { n.Delete(job) })
		}, 40 * time.Millisecond},
		"nodes hung": {func(c *redlocktest.Cluster) {
			each(c, others, (*redlocktest.Node).Hang)
			time.AfterFunc(time.Second, func() { each(c, others, (*redlocktest.Node).Resume) })
		}, 20*time.Millisecond + redlock.DefaultNodeTimeout},
		"nodes stopped": {func(c *redlocktest.Cluster) {
			each(c, others, (*redlocktest.Node).Stop)
			time.AfterFunc(time.Second, func() {
				each(c, others, func(n *redlocktest.Node) { _ = n.Restart() })
			})
		}, 65 * time.Millisecond},
		"errors": {func(c *redlocktest.Cluster) {
			each(c, others, func(n *redlocktest.Node) { n.SetError("ERR failed", "EVALSHA") })
			time.AfterFunc(time.Second, func() {
				each(c, others, func(n *redlocktest.Node) { n.SetError("") })
			})
		}, 40 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				l := newLocker(t, c)
				setCounters(c, job, ahead, ahead+7, ahead)
				each(c, upTo(5), func(n *redlocktest.Node) { n.SetReplyDelay(20 * time.Millisecond) })
				time.AfterFunc(10*time.Millisecond, func() { strike.do(c) })
				elapsed := took(func() {
					_, err := l.TryAcquire(t.Context(), job, redlock.WithFencing(true), redlock.WithTTL(time.Minute))
					requireOutcome(t, err, redlock.ErrNoQuorum)
					failed := requireQuorumError(t, err)
					require.NotEmpty(t, failed.Nodes)
					require.Positive(t, failed.Granted, "one has returned the number")
				})
				require.LessOrEqual(t, elapsed, strike.cost)
				time.Sleep(5 * time.Second)
				requireFree(t, c, job)
			})
		})
	}
}

func TestAConfirmationThatComesTooLateIsNoLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		setCounters(c, job, ahead, ahead+7, ahead)
		each(c, upTo(5), func(n *redlocktest.Node) { n.SetReplyDelay(60 * time.Millisecond) })
		_, err := l.TryAcquire(t.Context(), job, redlock.WithFencing(true), redlock.WithTTL(100*time.Millisecond))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		_ = requireQuorumError(t, err)
		requireFree(t, c, job)
	})
}

func TestAConfirmationThatHasSucceededIsNotBlamedForALateLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		setCounters(c, job, ahead, ahead+7, ahead+14)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(20 * time.Millisecond) })

		// The maximum hold outlasts the first round, but not the second.
		_, err := l.TryAcquire(t.Context(), job, redlock.WithFencing(true), redlock.WithMaxHold(30*time.Millisecond))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		require.Equal(t, "acquire", requireQuorumError(t, err).Op)
		require.ErrorContains(t, err, "too little of the maximum hold was left")
	})
}

func TestACancelledConfirmationIsUndone(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		setCounters(c, job, ahead, ahead+7, ahead)
		each(c, upTo(5), func(n *redlocktest.Node) { n.SetReplyDelay(60 * time.Millisecond) })
		ctx, cancel := context.WithTimeoutCause(t.Context(), 90*time.Millisecond, errTest)
		defer cancel()
		require.Equal(t, 90*time.Millisecond, took(func() {
			_, err := l.TryAcquire(ctx, job, redlock.WithFencing(true))
			requireEnded(t, err, ctx)
			require.Equal(t, "confirm", requireQuorumError(t, err).Op)
		}))
		requireFree(t, c, job)
	})
}

func TestTheNumberOfSeveralNamesIsLargerThanThatOfEach(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		setCounters(c, "b", ahead, ahead, ahead, ahead, ahead)
		a, b := fenced(t, l, "a"), fenced(t, l, "b")
		both := fenced(t, l, "a", "b", "c")
		require.Greater(t, both, a)
		require.Greater(t, both, b)
		for _, name := range []string{"a", "b", "c"} {
			require.Greater(t, fenced(t, l, name), both, name)
		}
		require.Greater(t, fenced(t, l, "b", "c"), both)
	})
}

func TestCountersAreKeptForADayAndForLongLocksLonger(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		for ttl, kept := range map[time.Duration]time.Duration{
			time.Second: 24 * time.Hour, 48 * time.Hour: 96 * time.Hour,
		} {
			name := ttl.String()
			k := acquired(t, l, name, redlock.WithFencing(true), redlock.WithTTL(ttl))
			_, got, _ := c.Node(0).Get(fenceOf + name)
			require.Equal(t, kept, got)
			require.NoError(t, k.Release(t.Context()))
			_, got, _ = c.Node(0).Get(fenceOf + name)
			require.Equal(t, kept, got, "a release leaves the counter")
		}
	})
}

func TestTheCounterBelongsToThePrefixedKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c, redlock.WithKeyPrefix("app:"))
		acquired(t, l, job, redlock.WithFencing(true))
		require.Equal(t, []string{"app:job", "redlock:fence:app:job"}, c.Node(0).Keys())
	})
}

func TestARefusedAttemptRaisesNoCounter(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job, redlock.WithFencing(true))
		time.Sleep(time.Second)
		_, err := l.TryAcquire(t.Context(), job, redlock.WithFencing(true))
		requireOutcome(t, err, redlock.ErrTaken)
		synctest.Wait()
		require.Equal(t, map[string]int{fmt.Sprint(k.FencingToken()): 3}, c.Holders(fenceOf+job))
	})
}

// without makes a Locker that cannot reach one node.
func without(t *testing.T, c *redlocktest.Cluster, node int) *redlock.Locker {
	t.Helper()
	tap := newWiretap(c)
	tap.OnDial(func(addr string) error {
		if addr == c.Addrs()[node] {
			return errTest
		}
		return nil
	})
	return newLocker(t, c, redlock.WithDialer(tap.Dial))
}

// Two quorums of three nodes may have one node in common. If that one forgets,
// its clock is all that the order of the numbers rests on: what holds then, and
// no more than that.
func TestNumbersGoOnFromTheNodesClocksWhereCountersAreLost(t *testing.T) {
	const passes = time.Minute
	for name, test := range map[string]struct {
		forget []int
		apart  time.Duration // by how much the clock of a node of the first quorum is ahead
		grows  bool
	}{
		"by nobody": {nil, time.Hour, true},
		"by one, less apart than the time passed":  {[]int{1}, passes - time.Second, true},
		"by one, further apart":                    {[]int{1}, passes + time.Second, false},
		"by all, less apart than the time passed":  {upTo(3), passes - time.Second, true},
		"by all, further apart":                    {upTo(3), passes + time.Second, false},
		"by those that the two have not in common": {[]int{0, 2}, time.Hour, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				c.Node(2).SetClock(test.apart)
				first, second := without(t, c, 0), without(t, c, 2)
				number := fenced(t, first, job)
				synctest.Wait()
				each(c, test.forget, func(n *redlocktest.Node) { require.NoError(t, n.RestartEmpty()) })
				time.Sleep(passes)
				warm(t, second)
				require.Equal(t, test.grows, fenced(t, second, job) > number)
			})
		})
	}
}

// Under the restart guard nodes may forget as often as they like, one after the
// other or at once, while nobody holds the lock: the next number is larger, if
// their clocks differ by less than half the guard, less a second.
func TestNumbersGrowThroughRestartsUnderTheGuard(t *testing.T) {
	const guard = 5 * time.Minute
	for name, restarts := range map[string][][]int{
		"one by one": {{0}, {1}, {2}},
		"together":   {{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				time.Sleep(guard + guard/4 + time.Second)
				lockers := make([]*redlock.Locker, 3)
				for i := range lockers {
					lockers[i] = newLocker(t, c, redlock.WithRestartGuard(guard))
				}
				c.Node(0).SetClock(guard/2 - time.Second - time.Millisecond)
				last := uint64(0)
				for range 3 {
					for _, l := range lockers {
						number := fenced(t, l, job)
						require.Greater(t, number, last)
						last = number
					}
					slices.Reverse(lockers)
					for _, nodes := range restarts {
						each(c, nodes, func(n *redlocktest.Node) { require.NoError(t, n.RestartEmpty()) })
						time.Sleep(guard + guard/4 + 2*time.Second)
					}
				}
			})
		})
	}
}
