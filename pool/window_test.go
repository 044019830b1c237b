package pool_test

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// A route leads to a node of unlimited capacity, whose replies are all alike.
type route struct {
	*rig
	server    *fake
	roundTrip atomic.Int64
}

func newRoute(t *testing.T, roundTrip time.Duration) *route {
	t.Helper()
	r := &route{}
	r.setRoundTrip(roundTrip)
	r.server = serve(t, &fake{handle: func(_ int, conn net.Conn, _ []string) string {
		time.AfterFunc(time.Duration(r.roundTrip.Load()), func() { _, _ = io.WriteString(conn, ":1\r\n") })
		return ""
	}})
	r.rig = r.server.rig(t)
	r.mustCall(t, renew())
	return r
}

func (r *route) setRoundTrip(d time.Duration) { r.roundTrip.Store(int64(d)) }

// offer starts n acquisitions with a pause after each, and returns how many succeeded in time.
func (r *route) offer(n int, pause time.Duration) int {
	var granted atomic.Int64
	count := pool.ReceiverFunc(func(_ int, result pool.Result) {
		if result.Err == nil {
			granted.Add(1)
		}
	})
	for range n {
		r.send(count, acquire("key", "token"))
		time.Sleep(pause)
	}
	time.Sleep(2 * timeout)
	return int(granted.Load())
}

func TestTheWindowGrowsForADistantNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRoute(t, timeout*4/10)
		assert.Equal(t, 2000, r.offer(2000, timeout/250))
	})
}

func TestTheWindowFollowsARouteThatHasBecomeLonger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRoute(t, timeout/100)
		r.setRoundTrip(timeout * 4 / 10)
		r.offer(8000, timeout/100)
		assert.Equal(t, 500, r.offer(500, timeout/100))
	})
}

func TestANewConnectionMayLeadToAMoreDistantServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRoute(t, timeout/100)
		r.setRoundTrip(timeout * 4 / 10)
		require.NoError(t, r.server.conn().Close())
		synctest.Wait()
		assert.Equal(t, 2000, r.offer(2000, timeout/250))
	})
}

func TestRenewalsNeitherWaitForTheWindowNorFillIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRoute(t, timeout*7/10)
		const renewals = 1000
		for range renewals {
			r.send(newBox(), renew())
		}
		quiet()
		assert.Equal(t, renewals, r.Stat().InFlight)
		assert.Equal(t, 50, r.offer(50, 0))
	})
}

// Otherwise nothing would show when the route has become shorter again.
func TestANewAcquisitionIsSentHoweverSlowTheNodeHasBeen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, b := newRoute(t, timeout*99/100), newBox()
		r.mustCall(t, renew())
		r.setRoundTrip(timeout / 10)
		r.Start(pool.Call{Script: acquire("key", "token"), To: b, Began: r.clock.Elapsed() - timeout/50})
		require.NoError(t, b.await(t, 0).Err)
	})
}

// A late grant is of no use to its attempt, but a late refill still protects a held lock.
func TestOnlyAnAcquisitionIsDroppedIfItsReplyWouldBeLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, b := newRoute(t, timeout/2), newBox()
		r.mustCall(t, renew())

		const acquisition, refill = 1, 2
		began := r.clock.Elapsed() - timeout*9/10
		r.Start(pool.Call{Script: acquire("a", "token"), To: b, Node: acquisition, Began: began})
		r.Start(pool.Call{Script: scripts.Refill([]string{"b"}, "token", ttl, scripts.Fencing{}), To: b, Node: refill, Began: began})

		assert.Equal(t, pool.Never, b.await(t, acquisition).Sent)
		assert.NotEqual(t, pool.Never, b.await(t, refill).Sent)
		time.Sleep(timeout) // for the late reply
	})
}

// A batchCounter counts the calls that a pool takes for its first write.
type batchCounter struct {
	*box
	written atomic.Bool
	first   atomic.Int64
}

func (c *batchCounter) Track(_ int, written bool) {
	if written {
		c.written.Store(true)
	} else if !c.written.Load() {
		c.first.Add(1)
	}
}

// The node can then execute one half while the callers of the other half go on.
func TestOneWriteHasHalfOfAllOpenCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, counter := newRoute(t, timeout/10), &batchCounter{box: newBox()}
		const calls = 100
		for id := range calls {
			require.NoError(t, r.Enqueue(pool.Call{Script: renew(), To: counter, Node: id, Began: r.clock.Elapsed()}))
		}
		r.Flush()

		require.NoError(t, counter.await(t, calls-1).Err)
		assert.EqualValues(t, calls/2, counter.first.Load())
	})
}

func TestTheSchedulersLagIsNotTakenForCongestion(t *testing.T) {
	t.Parallel()
	const took = 2 * time.Second
	assert.True(t, pool.IsLateForTheWindow(took, 0))
	assert.False(t, pool.IsLateForTheWindow(took, took*9/10))
}

func TestTenSecondsAfterAStallAPoolDoesAsWellAsANewOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const roundTrip, burst = timeout * 3 / 10, 150
		require.Equal(t, burst, newRoute(t, roundTrip).offer(burst, 0))
		r := newRoute(t, roundTrip)
		r.setRoundTrip(timeout * 3 / 2)
		for range 3 {
			require.Zero(t, r.offer(10, 0))
		}
		r.setRoundTrip(roundTrip)
		time.Sleep(10 * time.Second)
		assert.Equal(t, burst, r.offer(burst, 0))
	})
}
