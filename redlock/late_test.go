package redlock_test

import (
	"errors"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A reply that takes a little longer than usual is no outage, and a refusal no reason to give up the others.
func TestARefusalIsReportedThoughTheOtherNodesAreSlow(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		acquired(t, newLocker(t, c), job)
		l := newLocker(t, c)
		each(c, upTo(2), func(n *redlocktest.Node) { n.SetReplyDelay(60 * time.Millisecond) })
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
	})
}

// split puts another's votes on nodes 0 and 1.
func split(c *redlocktest.Cluster) {
	each(c, []int{0, 1}, func(n *redlocktest.Node) { n.Set(job, "0123456789012345678901.x", time.Hour) })
}

func TestANodeThatIsUsuallySlowIsWaitedFor(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		distant(c)
		c.Node(4).SetReplyDelay(200 * time.Millisecond)
		l := newLocker(t, c)
		time.Sleep(time.Second)
		warm(t, l) // the first calls waited for the connection, and were not measured
		time.Sleep(time.Second)
		require.GreaterOrEqual(t, l.Nodes()[4].RoundTrip, 200*time.Millisecond)
		split(c)
		start := time.Now()
		k := acquired(t, l, job)
		require.Equal(t, 200*time.Millisecond, time.Since(start))
		requireHolders(t, c, k, 3)
	})
}

func TestANodeThatIsNotWaitedForHasNotFailed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		distant(c)
		l := newLocker(t, c)
		time.Sleep(time.Second)
		split(c)
		c.Node(4).Hang()
		start := time.Now()
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		require.Less(t, time.Since(start), redlock.DefaultNodeTimeout/2)
		var failed *redlock.QuorumError
		require.ErrorAs(t, err, &failed)
		require.Equal(t, redlock.VotePending, failed.Nodes[4].Vote)
	})
}

func TestANodeThatNeverAnsweredHasTheNodeTimeout(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		foreign(c, 0, 1) // These keys begin no tie-break.
		c.Node(4).Hang()
		l := coldLocker(t, c)
		start := time.Now()
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		require.LessOrEqual(t, time.Since(start), redlock.DefaultNodeTimeout+time.Millisecond)
		require.Greater(t, time.Since(start), redlock.DefaultNodeTimeout/2)
	})
}

func TestADueRenewalIsSentAfterTheMachineSlept(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		bent := newBentClock()
		l := newLocker(t, c, withClock(bent))
		const ttl = time.Minute
		k := acquired(t, l, job, redlock.WithTTL(ttl), redlock.WithAutoRenew(true))
		time.Sleep(3 * time.Second)
		bent.Sleep(ttl / 2)
		require.Less(t, k.Validity(), ttl/2)
		synctest.Sleep(time.Second)
		require.Greater(t, k.Validity(), validFor(ttl)-3*time.Second, "renewed within a second")

		require.True(t, l.Watching())
		release(t, k)
		synctest.Sleep(time.Second)
		require.False(t, l.Watching(), "it ends with the last lock")

		k = acquired(t, l, job, redlock.WithTTL(ttl))
		require.False(t, l.Watching(), "nobody cares")
		done := k.Done()
		time.Sleep(3 * time.Second)
		bent.Sleep(ttl)
		synctest.Sleep(time.Second)
		require.True(t, isDone(done))
	})
}

func TestATryHasItsWholeTimeoutWhileTheOnlyNodeStalls(t *testing.T) {
	for _, guard := range []time.Duration{0, redlock.DefaultTTL} {
		for _, stall := range []time.Duration{900 * time.Millisecond, 1200 * time.Millisecond} {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1)
				l := coldLocker(t, c, redlock.WithFailoverGuard(guard))
				_, err := l.Acquire(t.Context(), job)
				require.NoError(t, err)
				c.Node(0).Hang()
				time.AfterFunc(stall, c.Node(0).Resume)
				var tries sync.WaitGroup
				for start := 10 * time.Millisecond; start < stall; start += 50 * time.Millisecond {
					tries.Go(func() {
						time.Sleep(start)
						_, err := l.TryAcquire(t.Context(), start.String())
						assert.Equal(t, start+redlock.DefaultNodeTimeout > stall, err == nil, "after %v of %v: %v", start, stall, err)
					})
				}
				tries.Wait()
			})
		}
	}
}

// trySteadily tries a new name ten times a second, and returns the errors by the second in which their tries began.
func trySteadily(t *testing.T, l *redlock.Locker, seconds int) [][10]error {
	t.Helper()
	results := make([][10]error, seconds)
	var tries sync.WaitGroup
	for i := range 10 * seconds {
		tries.Go(func() {
			k, err := l.TryAcquire(t.Context(), strconv.Itoa(i))
			if results[i/10][i%10] = err; err == nil {
				_ = k.Release(t.Context()) // It fails during a stall.
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	tries.Wait()
	time.Sleep(time.Minute) // for the cleanup
	return results
}

// The tries that have waited for the node must not make it late again, and so start a new queue.
func TestASlowNodeGrantsAgainAfterAStall(t *testing.T) {
	for name, test := range map[string]struct {
		before, after time.Duration // how long a reply takes
		recovered     int           // the second from which all tries succeed
	}{
		"it is slow":           {300 * time.Millisecond, 300 * time.Millisecond, 7},
		"it is very slow":      {450 * time.Millisecond, 450 * time.Millisecond, 7},
		"it becomes slow":      {0, 400 * time.Millisecond, 7},
		"it becomes very slow": {0, 450 * time.Millisecond, 45},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				l, node := newLocker(t, c), c.Node(0)
				node.SetReplyDelay(test.before)
				time.AfterFunc(5050*time.Millisecond, func() {
					node.Hang()
					node.SetReplyDelay(test.after)
					time.AfterFunc(700*time.Millisecond, node.Resume)
				})
				for second, errs := range trySteadily(t, l, test.recovered+3)[test.recovered:] {
					require.NoError(t, errors.Join(errs[:]...), "in second %d", test.recovered+second)
				}
			})
		})
	}
}

func TestATryThatHasWaitedForLateRepliesFailsWithATimeout(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).SetReplyDelay(redlock.DefaultNodeTimeout + 20*time.Millisecond)
		for _, errs := range trySteadily(t, l, 5) {
			for _, err := range errs {
				require.ErrorIs(t, err, pool.ErrTimeout)
			}
		}
	})
}
