package pool_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/pool"
)

func TestALateReplyIsDeliveredAndDoesNotEndTheConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node, r := embedded(t)
		r.mustCall(t, renew())
		node.SetDelay(5 * timeout)
		b := &lateBox{box: newBox()}
		first := r.send(b, acquire("key", "token"))
		time.Sleep(timeout)
		quiet()
		assert.Equal(t, []int{first}, b.late)
		assert.Empty(t, b.peek(first))
		assert.Equal(t, pool.Suspect, r.Stat().State)
		require.ErrorIs(t, r.Stat().Cause, pool.ErrTimeout)

		refused := r.send(b, acquire("other", "token"))
		require.Len(t, b.peek(refused), 1, "at once: the node has enough to do")
		assert.Equal(t, pool.Never, b.peek(refused)[0].Sent)
		last := r.send(b, release("key"))

		require.NoError(t, b.await(t, first).Err)
		require.NoError(t, b.await(t, last).Err)
		_, _, held := node.Get("key")
		assert.False(t, held, "what was sent later is executed later")
		assert.Equal(t, pool.Up, r.Stat().State)
		assert.Equal(t, 1, r.Stat().Connects)
		node.SetDelay(0)
		r.mustCall(t, acquire("other", "token"))
	})
}

func TestANodeThatHangsKeepsItsConnectionForTenSeconds(t *testing.T) {
	t.Parallel()
	for hangs, connects := range map[time.Duration]int{9 * time.Second: 1, 12 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			node, r := embedded(t, withLogger(slog.New(slog.NewTextHandler(&log, nil))))
			r.mustCall(t, renew())
			node.Hang()
			b := &lateBox{box: newBox()}
			id := r.send(b, acquire("key", "token"))
			time.Sleep(hangs)
			node.Resume()
			time.Sleep(time.Second)
			quiet()
			assert.Equal(t, pool.Up, r.Stat().State)
			assert.Equal(t, connects, r.Stat().Connects)
			want := pool.Answered
			if connects > 1 {
				want = pool.Maybe
			}
			assert.Equal(t, want, b.await(t, id).Sent)
			assert.Equal(t, 1, strings.Count(log.String(), "node failed"))
			assert.Equal(t, 1, strings.Count(log.String(), "node is back"))
		})
	}
}

// The server's host was replaced, or a firewall has forgotten the connection: what
// is sent gets lost, and nobody says so.
func TestADeadConnectionIsReplacedWhenTheNodeAnswersOnAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var dead atomic.Bool
		f := serve(t, &fake{
			opened: func(n int, _ net.Conn) bool { return n == 1 || !dead.Load() },
			handle: func(n int, _ net.Conn, _ []string) string {
				if n == 1 && dead.Load() {
					return ""
				}
				return ":1\r\n"
			},
		})
		r := f.rig(t)
		r.mustCall(t, renew())
		dead.Store(true)
		b := &lateBox{box: newBox()}
		id := r.send(b, acquire("key", "token"))
		time.Sleep(3 * time.Second)
		assert.Equal(t, pool.Suspect, r.Stat().State, "it is not reachable at all")
		dead.Store(false)
		time.Sleep(10 * timeout)
		assert.Equal(t, pool.Up, r.Stat().State)
		assert.Equal(t, 2, r.Stat().Connects)
		assert.Equal(t, pool.Maybe, b.await(t, id).Sent)
	})
}

// A call that is sent again has a node timeout of its own, even if it is the only one.
func TestACallThatIsSentAgainIsNotAwaitedForEver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var forgot, answered atomic.Bool
		f := serve(t, &fake{handle: func(int, net.Conn, []string) string {
			switch {
			case !forgot.Load():
				return ":1\r\n"
			case !answered.Swap(true):
				time.Sleep(2 * timeout)
				return "-NOSCRIPT No matching script\r\n"
			}
			return "" // the reply gets lost
		}})
		r := f.rig(t)
		r.mustCall(t, renew())
		forgot.Store(true)
		b := &lateBox{box: newBox()}
		id := r.send(b, renew())
		time.Sleep(time.Minute)
		quiet()
		require.Len(t, b.peek(id), 1)
		assert.Equal(t, pool.Maybe, b.peek(id)[0].Sent)
	})
}

// What a node cannot do in time is not sent, and releases do not wait for it.
func TestANodeGetsNoMoreThanItCanDo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const service = time.Millisecond
		f := serve(t, &fake{handle: func(int, net.Conn, []string) string {
			time.Sleep(service)
			return ":1\r\n"
		}})
		r := f.rig(t)
		r.mustCall(t, renew())
		b := &lateBox{box: newBox()}
		const perSecond = 5 * int(time.Second/service)
		var releases []int
		for i := range 10 * perSecond {
			r.send(b, acquire(fmt.Sprint(i), "token"))
			if i%100 == 0 {
				releases = append(releases, r.send(b, release("key")))
			}
			time.Sleep(time.Second / time.Duration(perSecond))
		}
		time.Sleep(time.Second)
		answered := 0
		for _, id := range b.delivered() {
			if b.await(t, id).Sent == pool.Answered {
				answered++
			}
		}
		for _, id := range releases {
			require.NoError(t, b.await(t, id).Err)
		}
		assert.Greater(t, answered, 9*int(time.Second/service))
		assert.Less(t, len(b.late), answered/100)
		assert.Equal(t, 1, r.Stat().Connects)
	})
}

// A long way is no queue.
func TestAFarNodeIsNotTakenForABusyOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node, r := embedded(t)
		r.mustCall(t, renew())
		node.SetReplyDelay(timeout * 7 / 10)
		b := &lateBox{box: newBox()}
		const calls = 50
		for range 50 {
			for range calls {
				r.send(b, renew())
			}
			time.Sleep(timeout)
		}
		for _, id := range b.delivered() {
			require.NoError(t, b.await(t, id).Err)
		}
		assert.Len(t, b.delivered(), 50*calls)
	})
}

// A few late replies to single calls say nothing about how much the node can do.
func TestAQuietProcessMaySendManyCallsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node, r := embedded(t)
		r.mustCall(t, renew())
		b := &lateBox{box: newBox()}
		for range 5 {
			node.SetReplyDelay(2 * timeout)
			r.send(b, renew())
			time.Sleep(time.Minute)
		}
		quiet()
		require.Len(t, b.late, 5)
		node.SetReplyDelay(timeout / 10)
		for i := range 100 {
			r.send(b, acquire(fmt.Sprint(i), "token"))
		}
		time.Sleep(time.Second)
		for _, id := range b.delivered() {
			require.NoError(t, b.await(t, id).Err)
		}
	})
}

// Renewals and releases of held locks wait for the same mutex.
func TestRefusingManyAcquisitionsTakesLittleForEach(t *testing.T) {
	for _, unwanted := range []bool{false, true} {
		to := &box{}
		to.unwanted.Store(unwanted)
		few, many := time.Hour, time.Hour                                      // for each of 500 and of 8000
		for tries := 0; tries < 10 || many >= 8*few && tries < 1000; tries++ { // others may have the processor meanwhile
			few = min(few, pool.RejectAll(500, to)/500)
			many = min(many, pool.RejectAll(8000, to)/8000)
		}
		assert.Less(t, many, 8*few, "unwanted: %v", unwanted)
	}
}

func TestADeadConnectionIsReplacedThoughCredentialsTakeAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var dead atomic.Bool
		f := serve(t, &fake{handle: func(n int, _ net.Conn, _ []string) string {
			if n == 1 && dead.Load() {
				return ""
			}
			return ":1\r\n"
		}})
		r := f.rig(t, withCredentials(func(context.Context) (string, string, error) {
			time.Sleep(timeout * 6 / 5) // four are allowed
			return "me", "sesame", nil
		}))
		r.call(t, renew()) // connects
		time.Sleep(time.Second)
		r.mustCall(t, renew())
		dead.Store(true)
		r.send(&lateBox{box: newBox()}, renew())
		time.Sleep(20 * timeout)
		assert.Equal(t, pool.Up, r.Stat().State)
		assert.Equal(t, 2, r.Stat().Connects)
	})
}

// CLIENT PAUSE … WRITE, as during a coordinated failover: scripts wait, and PING does not.
func TestAPausedNodeKeepsItsConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var paused atomic.Bool
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			for strings.HasPrefix(args[0], "EVAL") && paused.Load() {
				time.Sleep(time.Millisecond)
			}
			return ":1\r\n"
		}})
		r := f.rig(t)
		r.mustCall(t, renew())
		paused.Store(true)
		b := &lateBox{box: newBox()}
		id := r.send(b, acquire("key", "token"))
		time.Sleep(5 * time.Second)
		paused.Store(false)
		assert.Equal(t, pool.Answered, b.await(t, id).Sent)
		assert.Equal(t, 1, r.Stat().Connects)
	})
}

func TestTimeSpentInTheClientDoesNotCountAgainstTheNode(t *testing.T) {
	t.Parallel()
	for roundTrip, want := range map[time.Duration]pool.State{timeout * 7 / 10: pool.Up, 2 * timeout: pool.Suspect} {
		synctest.Test(t, func(t *testing.T) {
			r, b := newRoute(t, timeout/100), &lateBox{box: newBox()}
			r.setRoundTrip(roundTrip)
			call := pool.Call{Script: renew(), To: b, Node: 1, Began: r.clock.Elapsed()}
			time.Sleep(timeout * 9 / 10)
			r.Start(call)
			time.Sleep(timeout / 10)
			quiet()
			assert.Len(t, b.late, 1, "the caller waits for one node timeout in all")
			time.Sleep(timeout / 2)
			assert.Equal(t, pool.Up, r.Stat().State)
			time.Sleep(timeout * 4 / 10)
			assert.Equal(t, want, r.Stat().State, "a node timeout after the call was sent")
			require.NoError(t, b.await(t, 1).Err)
			assert.Len(t, b.late, 1)
		})
	}
}

// momentCounter is a clock that counts at how many different moments it is read.
type momentCounter struct {
	clock.Clock
	last, moments atomic.Int64
}

func (c *momentCounter) Elapsed() time.Duration {
	now := c.Clock.Elapsed()
	if c.last.Swap(int64(now)) != int64(now) {
		c.moments.Add(1)
	}
	return now
}

// Each time that the watchdog fires, it looks at all open calls.
func TestTheWatchdogFiresLessOftenWithManyCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const calls, patience = 10_000, 10 * time.Second
		f, counter := serve(t, &fake{handle: func(int, net.Conn, []string) string { return "" }}), &momentCounter{Clock: clock.System()}
		r, b := f.rig(t, withClock(counter), withTimeout(patience)), newBox()
		for range calls {
			r.send(b, renew())
			time.Sleep(patience / calls / 2)
		}
		time.Sleep(patience / 2)
		before := counter.moments.Load()
		time.Sleep(patience / 10) // A fifth of the calls time out, at 2,000 different moments.
		assert.Less(t, counter.moments.Load()-before, int64(100))
		assert.InDelta(t, calls/5, len(b.delivered()), calls/50)
	})
}
