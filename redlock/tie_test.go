package redlock_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// These tokens rank below and above those that a Locker draws.
var (
	lowest  = strings.Repeat("-", 21) + "A.low"
	highest = strings.Repeat("z", 21) + "A.high"
)

// low returns one of many tokens that rank almost as low.
func low(i int) string { return fmt.Sprintf("%s%02d%s", lowest[:10], i, lowest[12:]) }

// tied returns a Locker whose try is granted node 0, and finds a rival's key on node 1. Node 2 is down.
func tied(t *testing.T, rival string, lasts time.Duration, opts ...redlock.Option) (*redlocktest.Cluster, *redlock.Locker) {
	t.Helper()
	c := newCluster(t, 3)
	l := newLocker(t, c, opts...)
	c.Node(2).Stop()
	c.Node(1).Set(job, rival, lasts)
	synctest.Wait()
	return c, l
}

// refusedTry returns how long a try has taken that must be refused with this text.
func refusedTry(t *testing.T, l *redlock.Locker, text string) time.Duration {
	t.Helper()
	return took(func() {
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		require.ErrorContains(t, err, text)
	})
}

func TestATryOutlastsALowerRivalInOneAttempt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var attempts attemptCounter
		_, l := tied(t, lowest, 100*time.Millisecond, redlock.WithObserver(&attempts))
		attempts.Store(0)
		began := time.Now()
		k := acquired(t, l, job)
		require.EqualValues(t, 1, attempts.Load())
		require.Equal(t, validFor(redlock.DefaultTTL)-time.Since(began), k.Validity())
	})
}

func TestATieBreakCountsTowardsTheMaximumHold(t *testing.T) {
	const rivalLasts = 100 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		_, l := tied(t, lowest, rivalLasts)
		began := time.Now()
		k := acquired(t, l, job, redlock.WithMaxHold(2*rivalLasts))
		require.Equal(t, 2*rivalLasts-time.Since(began), k.Validity())
	})
	synctest.Test(t, func(t *testing.T) {
		_, l := tied(t, lowest, rivalLasts)
		_, err := l.TryAcquire(t.Context(), job, redlock.WithMaxHold(rivalLasts/2))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		require.ErrorContains(t, err, "too little of the maximum hold")
	})
}

func TestATryConcedesAtOnceToAHigherRivalOrAnotherLibrary(t *testing.T) {
	for _, rival := range []string{highest, "!foreign"} {
		synctest.Test(t, func(t *testing.T) {
			_, l := tied(t, rival, time.Hour)
			require.Zero(t, refusedTry(t, l, "is held or wanted by"))
		})
	}
}

func TestARivalThatNeverConcedesCostsOneBoundedTieBreak(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, l := tied(t, lowest, time.Hour)
		before := calls(c)
		require.Less(t, refusedTry(t, l, "is held or wanted by low"), 160*time.Millisecond)
		require.Equal(t, []int{before[0] + 2, before[1] + 7, before[2]}, calls(c))
		require.Empty(t, c.Node(0).Keys())
		require.Zero(t, refusedTry(t, l, "is held or wanted by low"))
	})
}

func TestATryDoesNotWaitForATokenThatHasHadAQuorum(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, []int{1, 2}, func(n *redlocktest.Node) { n.Set(job, lowest, time.Hour) })
		refusedTry(t, l, "is held by low")
		c.Node(2).Stop()
		synctest.Wait()
		require.Zero(t, refusedTry(t, l, "is held or wanted by low"))
	})
}

func TestATryDoesNotWaitForATokenThatIsOlderThanAnyTieBreak(t *testing.T) {
	const delay = time.Millisecond
	for slower := range 2 { // If node 1 is the slower one, the first try concedes before it names the token.
		synctest.Test(t, func(t *testing.T) {
			c, l := tied(t, lowest, time.Hour)
			c.Node(slower).SetReplyDelay(delay)
			c.Node(0).Set(job, highest, time.Second/2) // Another's try occupies the free node.
			require.LessOrEqual(t, refusedTry(t, l, "is held or wanted by"), delay)
			time.Sleep(2*redlock.DefaultNodeTimeout + delay)
			require.LessOrEqual(t, refusedTry(t, l, "is held or wanted by low"), delay)
		})
	}
}

func TestATieBreakOnASlowNodeEndsWithinThreeTimeouts(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, l := tied(t, lowest, time.Hour)
		c.Node(1).SetReplyDelay(redlock.DefaultNodeTimeout * 4 / 5)
		require.Less(t, refusedTry(t, l, "is held or wanted by low"), 3*redlock.DefaultNodeTimeout)
	})
}

func TestAHolderRefusesATryAtOnceBesideAHungNode(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, lowest, time.Hour) })
		c.Node(4).Hang()
		require.Zero(t, refusedTry(t, l, "is held by low"))
	})
}

func TestRefusalsForDifferentTokensShowNoHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for i := range c.Len() {
			c.Node(i).Set(job, fmt.Sprint("billing-service-worker-", i), time.Hour)
		}
		require.Zero(t, refusedTry(t, l, "is held or wanted by"))
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "billing-service-worker-0", time.Hour) })
		require.Zero(t, refusedTry(t, l, "is held by another client"))
	})
}

func TestATryWhoseContextEndsInATieBreakWasRefused(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		_, l := tied(t, lowest, time.Hour)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := l.TryAcquire(ctx, job)
		requireOutcome(t, err, redlock.ErrTaken)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestATryDoesNotConcedeToARivalThatLeftWhileANodeHung(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		c.Node(1).Set(job, highest, redlock.DefaultNodeTimeout/2)
		c.Node(2).Hang()
		acquired(t, coldLocker(t, c), job)
	})
}

func TestOneOfTwoTriesWinsBesideTheKeyOfADeadRival(t *testing.T) {
	for _, dead := range []string{lowest, highest} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(5 * time.Millisecond) })
			first, second := newLocker(t, c), newLocker(t, c)
			time.Sleep(time.Second)
			c.Node(0).Set(job, dead, time.Hour)
			c.Node(1).Set(job, low(0), time.Millisecond) // It leaves this node to the second try.
			won := make(chan bool)
			for _, l := range []*redlock.Locker{first, second} {
				go func() {
					_, err := l.TryAcquire(t.Context(), job)
					won <- err == nil
				}()
				time.Sleep(2 * time.Millisecond)
			}
			one, other := <-won, <-won
			require.NotEqual(t, one, other)
		})
	}
}

func TestADistantMinorityDoesNotSetThePaceOfATieBreak(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		c.Node(4).SetReplyDelay(200 * time.Millisecond)
		l := newLocker(t, c)
		for range 2 { // The first calls waited for the connection, and were not measured.
			time.Sleep(time.Second)
			warm(t, l)
		}
		for i := range 3 {
			c.Node(i).Set(job, low(i), time.Millisecond)
		}
		require.Less(t, took(func() { acquired(t, l, job) }), 5*time.Millisecond)
	})
}

func TestATryDoesNotKeepTheLockIdleWhileNewcomersPass(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, l := tied(t, lowest, time.Hour)
		var newcomers sync.WaitGroup
		defer newcomers.Wait()
		newcomers.Go(func() {
			for i := range 100 {
				c.Node(1).Set(job, low(i), time.Hour)
				time.Sleep(time.Millisecond)
			}
		})
		require.Less(t, refusedTry(t, l, "is held or wanted by low"), 40*time.Millisecond)
	})
}
