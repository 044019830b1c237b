package semaphore_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// The holder has crashed, so a survey finds the permit after 10 s. Each frozen waiter then costs a claim.
func TestAWaiterDoesNotStarveBehindManyFrozenOnes(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		l := harness.NewLocker(t, c)
		harness.Acquired(t, l, "s/1", redlock.WithTTL(10*time.Second))
		ended := make(chan error, 1)
		go func() { ended <- semaphore.Do(t.Context(), l, "s", 1, working(0), redlock.WithMaxWait(16*time.Second)) }()
		time.Sleep(time.Second)

		conn := connect(t, c)
		process, _, _ := strings.Cut(waitersOf(t, c, "s/1..1")[0], " ")
		for i := range 50 { // These waiters have a subscription, but ignore their wake-ups.
			_, err := conn.Do("ZADD", "redlock:queue:s/1..1", i, fmt.Sprintf("%s %d 50", process, 1000+i))
			require.NoError(t, err)
		}
		require.NoError(t, <-ended)
	})
}

// besideABadNode runs a test on three nodes, several times. The servers' ids are random, and decide
// whether the bad node is the first to offer a permit.
func besideABadNode(t *testing.T, name string, test func(t *testing.T, c *redlocktest.Cluster, bad *redlocktest.Node)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		harness.Parallel(t)
		for range 12 {
			synctest.Test(t, func(t *testing.T) {
				c := harness.NewCluster(t, 3)
				for i := range c.Len() {
					c.Node(i).SetReplyDelay(time.Millisecond)
				}
				test(t, c, c.Node(0))
			})
		}
	})
}

// Each process ends with its release, so no recheck makes up for an offer that has reached nobody.
func TestABadNodeDelaysNoPermit(t *testing.T) {
	const hold, waiters = 8 * time.Second, 3
	for name, begin := range map[string]func(*redlocktest.Node){
		"it is full":          func(n *redlocktest.Node) { n.SetError("OOM command not allowed", "SET", "ZADD") },
		"it forbids channels": func(n *redlocktest.Node) { n.SetError("NOPERM no channels", "SUBSCRIBE") },
		"it begins to hang":   func(n *redlocktest.Node) { time.AfterFunc(hold-time.Millisecond, n.Hang) },
	} {
		besideABadNode(t, name, func(t *testing.T, c *redlocktest.Cluster, bad *redlocktest.Node) {
			var processes sync.WaitGroup
			start := func(work func(context.Context, *redlock.Lock) error) {
				l := harness.NewLocker(t, c)
				processes.Go(func() {
					assert.NoError(t, semaphore.Do(t.Context(), l, "s", 1, work))
					assert.NoError(t, l.Close())
				})
			}

			begin(bad)
			free := time.Now().Add(hold)
			start(working(hold))
			for range waiters {
				time.Sleep(time.Second)
				start(func(context.Context, *redlock.Lock) error {
					assert.Less(t, time.Since(free), 100*time.Millisecond)
					return nil
				})
			}
			processes.Wait()
		})
	}
}

func TestAFreePermitOfAFullServerIsNotTaken(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		for _, taken := range []string{"s/1", "s/2", "s/3"} {
			harness.Acquired(t, harness.NewLocker(t, c), taken, redlock.WithTTL(time.Hour))
		}
		c.Node(0).SetError("OOM command not allowed", "ZADD")

		for range 20 { // The first attempt is for any of the permits.
			l := harness.NewLocker(t, c)
			require.NoError(t, semaphore.Do(t.Context(), l, "s", 4, working(0), redlock.WithMaxWait(10*time.Second)))
		}
	})
}

func TestAWaiterThatCanNoLongerSubscribeFindsAFreePermit(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := harness.NewCluster(t, nodes)
			permit, err := semaphore.Acquire(t.Context(), harness.NewLocker(t, c), "s", 1, redlock.WithTTL(time.Hour))
			require.NoError(t, err)
			l, got := harness.NewLocker(t, c), make(chan error)
			go func() { got <- semaphore.Do(t.Context(), l, "s", 1, working(0), redlock.WithMaxWait(time.Minute)) }()
			time.Sleep(time.Second)

			for i := range nodes {
				c.Node(i).SetError("NOPERM no channels", "SUBSCRIBE")
				c.Node(i).DropConnections()
			}
			time.Sleep(time.Second)
			require.NoError(t, permit.Release(t.Context()))
			assert.Less(t, harness.Took(func() { require.NoError(t, <-got) }), 2*redlock.DefaultMaxRetryDelay)
		})
	}
}

// The release calls a waiter for this very key, whose attempt overtakes it at the other nodes, or never comes.
func TestAPermitIsOfferedSoonIfTheWaiterForItsKeyDoesNotTakeIt(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 3)
		permit, err := semaphore.Acquire(t.Context(), harness.NewLocker(t, c), "s", 1)
		require.NoError(t, err)
		for i := range c.Len() {
			freezeWaiter(t, c, i, "s/1", 5*time.Millisecond)
		}

		l, got := harness.NewLocker(t, c), make(chan error)
		go func() { got <- semaphore.Do(t.Context(), l, "s", 1, working(0)) }()
		time.Sleep(20 * time.Millisecond)
		require.NoError(t, permit.Release(t.Context()))
		assert.Less(t, harness.Took(func() { require.NoError(t, <-got) }), 25*time.Millisecond)
	})
}

func TestAPermitPassesAFrozenWaiterBesideANodeThatKeepsItsKey(t *testing.T) {
	besideABadNode(t, "MISCONF", func(t *testing.T, c *redlocktest.Cluster, bad *redlocktest.Node) {
		permit, err := semaphore.Acquire(t.Context(), harness.NewLocker(t, c), "s", 1, redlock.WithTTL(time.Hour))
		require.NoError(t, err)
		for i := range c.Len() {
			freezeWaiter(t, c, i, "s/1..1", 50*time.Millisecond)
		}

		l, got := harness.NewLocker(t, c), make(chan error)
		go func() { got <- semaphore.Do(t.Context(), l, "s", 1, working(0)) }()
		time.Sleep(8 * time.Second)

		bad.SetError("MISCONF unable to persist to disk", "SET", "DEL", "PEXPIRE", "ZADD", "ZREM", "ZREMRANGEBYSCORE")
		require.NoError(t, permit.Release(t.Context()))
		assert.Less(t, harness.Took(func() { require.NoError(t, <-got) }), 200*time.Millisecond)
		bad.SetError("")
	})
}

// freezeWaiter puts a waiter first in the queue of a key at a node. It has a subscription, but never comes.
func freezeWaiter(t *testing.T, c *redlocktest.Cluster, node int, key string, needs time.Duration) {
	t.Helper()
	raw, err := c.Dial(t.Context(), "tcp", c.Node(node).Addr())
	require.NoError(t, err)
	conn := redis.NewConn(raw, 0, 0)
	t.Cleanup(func() { assert.NoError(t, conn.Close()) })

	_, err = conn.Do("ZADD", "redlock:queue:"+key, 0, fmt.Sprint("frozen 1 ", needs.Milliseconds()))
	require.NoError(t, err)
	_, err = conn.Do("SUBSCRIBE", "redlock:call:frozen")
	require.NoError(t, err)
}

func TestAllWaitersOfAProcessNoticeAnOutage(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		l := harness.NewLocker(t, c, redlock.WithOutageTolerance(time.Second), redlock.WithRetryDelay(time.Second, time.Second))
		harness.Acquired(t, l, "s/1", redlock.WithTTL(time.Hour))
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() { assert.ErrorIs(t, semaphore.Do(t.Context(), l, "s", 1, nil), redlock.ErrNoQuorum) })
		}
		time.Sleep(time.Second / 2)
		c.Node(0).Stop()
		assert.Less(t, harness.Took(all.Wait), 8*time.Second)
	})
}

func TestANestedCallThatDoesNotWaitReportsNoDeadline(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		l := harness.NewLocker(t, harness.NewCluster(t, 1))
		require.NoError(t, semaphore.Do(t.Context(), l, "s", 1, func(ctx context.Context, _ *redlock.Lock) error {
			err := semaphore.Do(ctx, l, "s", 1, nil, redlock.WithMaxWait(0))
			require.ErrorIs(t, err, redlock.ErrTaken)
			require.NotErrorIs(t, err, context.DeadlineExceeded)
			return nil
		}))
	})
}

// A late offer would send a second waiter after a permit that is taken.
func TestADistantNodeAddsLittleToTheCostOfAPermit(t *testing.T) {
	besideABadNode(t, "10 ms away", func(t *testing.T, c *redlocktest.Cluster, bad *redlocktest.Node) {
		bad.SetReplyDelay(11 * time.Millisecond)
		ctx, cancel := context.WithCancel(t.Context())
		var (
			processes sync.WaitGroup
			permits   atomic.Int32
		)
		for range 6 {
			l := harness.NewLocker(t, c)
			processes.Go(func() {
				for semaphore.Do(ctx, l, "s", 2, working(5*time.Millisecond)) == nil {
					permits.Add(1)
				}
			})
		}

		time.Sleep(100 * time.Millisecond) // They subscribe, and measure the round trips.
		permits.Store(0)
		before := harness.Calls(c)[1]
		time.Sleep(150 * time.Millisecond)
		assert.Less(t, harness.Calls(c)[1]-before, 8*int(permits.Load()), "scripts at a near node")

		cancel()
		processes.Wait()
	})
}
