package redlock_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
		time.Sleep(time.Second)
		synctest.Wait()
		require.Greater(t, k.Validity(), validFor(ttl)-3*time.Second, "renewed within a second")

		require.True(t, l.Watching())
		release(t, k)
		time.Sleep(time.Second)
		synctest.Wait()
		require.False(t, l.Watching(), "it ends with the last lock")

		k = acquired(t, l, job, redlock.WithTTL(ttl))
		require.False(t, l.Watching(), "nobody cares")
		done := k.Done()
		time.Sleep(3 * time.Second)
		bent.Sleep(ttl)
		time.Sleep(time.Second)
		synctest.Wait()
		require.True(t, isDone(done))
	})
}

func TestATryHasItsWholeTimeoutWhileTheOnlyNodeStalls(t *testing.T) {
	for _, guard := range []time.Duration{0, redlock.DefaultTTL} {
		synctest.Test(t, func(t *testing.T) {
			const stall = 1200 * time.Millisecond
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
					assert.Equal(t, start+redlock.DefaultNodeTimeout > stall, err == nil, "after %v: %v", start, err)
				})
			}
			tries.Wait()
		})
	}
}
