package pool_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

func TestAnswersAreMatchedAndDeliveredInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			return bulk(args[3]) // the key
		}})
		r := f.rig(t)
		b := newBox()
		const n = 3000
		for i := 1; i <= n; i++ {
			r.send(b, acquire(fmt.Sprint(i), "token"))
			if i%700 == 0 {
				quiet()
			}
		}
		quiet()
		order := b.delivered()
		require.Len(t, order, n)
		for i, id := range order {
			require.Equal(t, i+1, id)
			reply, err := redis.String(b.await(t, id).Reply, nil)
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(id), reply)
		}
	})
}

func TestStartNeverBlocksOnANodeThatDoesNotRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan struct{})
		defer close(hang)
		f := serve(t, &fake{handle: func(int, net.Conn, []string) string { <-hang; return "" }})
		r := f.rig(t)
		b := newBox()
		id := r.send(b, acquire("key", "token"))
		quiet() // the fake has read it and reads no more
		started := r.clock.Elapsed()
		big := strings.Repeat("k", 100)
		for range 2 * pool.MaxWaiting {
			r.send(b, acquire(big, "token"))
			require.Equal(t, started, r.clock.Elapsed(), "time passes in a bubble only if Start blocks")
		}
		stat := r.Stat()
		assert.Equal(t, pool.MaxWaiting, stat.Waiting+stat.InFlight)
		assert.Len(t, b.delivered(), pool.MaxWaiting+1)
		last := b.await(t, 2*pool.MaxWaiting+1)
		require.ErrorIs(t, last.Err, pool.ErrOverloaded)
		assert.Equal(t, pool.Never, last.Sent)

		result := b.await(t, id)
		assert.Equal(t, timeout, r.clock.Elapsed()-started)
		require.ErrorIs(t, result.Err, pool.ErrTimeout)
		assert.Equal(t, pool.Maybe, result.Sent)
		quiet()
		assert.Len(t, b.delivered(), 2*pool.MaxWaiting+1)
		assert.Equal(t, pool.Suspect, r.Stat().State)
	})
}

// Whoever has found room for one small call must not end up writing the large
// ones that others add before it gets to it.
func TestStartNeverBlocksOnTheCallsOfOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const others = 500
		hang := make(chan struct{})
		defer close(hang)
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			if args[3] != "first" {
				<-hang
			}
			return ":1\r\n"
		}})
		hooked := &hookedClock{Clock: clock.System()}
		r := f.rig(t, withClock(hooked))
		r.clock = hooked.Clock
		r.mustCall(t, acquire("first", "token"))
		time.Sleep(time.Second) // the watchdog sleeps, and will ask for the time
		started := r.clock.Elapsed()

		b := newBox()
		var ready atomic.Int64
		gate := make(chan struct{})
		var callers sync.WaitGroup
		big := acquire(strings.Repeat("k", 1000), "token")
		for range others {
			callers.Go(func() {
				<-gate
				ready.Add(1)
				r.send(b, big)
				assert.Equal(t, started, r.clock.Elapsed())
			})
		}
		linger := func() {
			for range 10_000 {
				runtime.Gosched()
			}
		}
		// The clock and Wanted are called with the pool locked. While they take
		// their time, the others line up for the lock so long that it is then
		// handed on in order: each gets it once before the first of them, who is
		// to write, gets it again.
		hook := func() {
			hooked.hook.Store(nil)
			close(gate)
			for ready.Load() < others {
				runtime.Gosched()
			}
			linger()
		}
		hooked.hook.Store(&hook)
		r.send(&slowBox{box: b, wanted: linger}, acquire("small", "token"))
		callers.Wait()
		require.Nil(t, hooked.hook.Load())
	})
}

type hookedClock struct {
	clock.Clock
	hook atomic.Pointer[func()]
}

func (c *hookedClock) Elapsed() time.Duration {
	if hook := c.hook.Load(); hook != nil {
		(*hook)()
	}
	return c.Clock.Elapsed()
}

type slowBox struct {
	*box
	wanted func()
}

func (b *slowBox) Wanted() bool {
	b.wanted()
	return false
}

// A call that carries its script is some kilobytes, however small its keys.
func TestStartNeverBlocksOnScriptsSentAsSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hang := make(chan struct{})
		defer close(hang)
		var unread atomic.Int64
		f := serve(t, &fake{
			load:   func(int, string) string { return "-NOPERM no\r\n" },
			handle: func(int, net.Conn, []string) string { <-hang; return "" },
		})
		narrow := func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := f.dial(ctx, network, address)
			return &inlineBytes{Conn: conn, unread: &unread}, err
		}
		r := newRig(t, "fake:6379", withDialer(narrow))
		b := newBox()
		r.send(b, acquire("key", "token"))
		quiet()
		unread.Store(0)
		for range 20 {
			r.send(b, acquire("key", "token"))
		}
		assert.LessOrEqual(t, unread.Load(), int64(8<<10), "written by the caller itself")
	})
}

// inlineBytes counts what is written by callers of Start.
type inlineBytes struct {
	net.Conn
	unread *atomic.Int64
}

func (c *inlineBytes) Write(p []byte) (int, error) {
	buf := make([]byte, 1<<14)
	if strings.Contains(string(buf[:runtime.Stack(buf, false)]), "pool.(*Pool).Start(") {
		c.unread.Add(int64(len(p)))
	}
	return c.Conn.Write(p)
}

// Several calls that were all answered NOSCRIPT go out again in the order in
// which they were sent: a release that passed its acquire would leave a key
// behind.
func TestCallsThatAreSentAgainKeepTheirOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var sent, executed []string
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			mu.Lock()
			defer mu.Unlock()
			if args[0] == "EVALSHA" {
				sent = append(sent, args[3])
				return "-NOSCRIPT No matching script.\r\n"
			}
			executed = append(executed, args[3])
			return ":1\r\n"
		}})
		r := f.rig(t)
		r.mustCall(t, acquire("first", "token"))
		b := newBox()
		for i := range 500 {
			key := fmt.Sprint(i)
			if i%2 == 0 {
				r.send(b, acquire(key, "token"))
			} else {
				r.send(b, release(key))
			}
			if i%100 == 99 {
				quiet()
			}
		}
		quiet()
		mu.Lock()
		defer mu.Unlock()
		assert.Len(t, sent, 501)
		assert.Equal(t, sent, executed)
	})
}

func TestAnAcquireThatFoundNoScriptIsNotSentAgainUnlessWanted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan string)
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			if args[0] != "EVALSHA" {
				t.Errorf("sent again: %v", args)
			}
			return <-answer
		}})
		r := f.rig(t)
		b := newBox()
		id := r.send(b, acquire("key", "token"))
		quiet()
		b.unwanted.Store(true)
		answer <- "-NOSCRIPT No matching script.\r\n"
		result := b.await(t, id)
		require.ErrorIs(t, result.Err, pool.ErrUnwanted)
		assert.Equal(t, pool.Answered, result.Sent)
		quiet()
	})
}

// The node refuses every acquisition, and has lost the script for releases.
func TestARefusedAcquireThatHasOvertakenAReleaseIsSentOnceMore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var executed []string
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			time.Sleep(time.Millisecond)
			key := args[3]
			isRelease := key == "released"
			if isRelease && args[0] == "EVALSHA" {
				return "-NOSCRIPT No matching script.\r\n"
			}
			executed = append(executed, key)
			if isRelease {
				return ":1\r\n"
			}
			return "*3\r\n:1000\r\n$0\r\n\r\n:1\r\n"
		}})
		r := f.rig(t)
		r.mustCall(t, acquire("before", "token"))
		b := newBox()
		r.send(b, release("released"))
		overtaker := r.send(b, acquire("overtaker", "token"))
		r.send(b, release("released")) // the second copy of the acquisition overtakes this one
		require.NoError(t, b.await(t, overtaker).Err)
		time.Sleep(time.Second)
		r.mustCall(t, acquire("after", "token"))
		assert.Equal(t, []string{"before", "overtaker", "released", "overtaker", "released", "after"}, executed)
	})
}

// A node that answers NOSCRIPT to the source is not asked again: nobody would ever end it.
func TestACallIsSentAgainOnce(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		answers []string // the last is the result
		sent    []string
	}{
		{[]string{"-NOSCRIPT", "-NOSCRIPT"}, []string{"EVALSHA", "EVAL"}},
		{[]string{"-NOSCRIPT", ":0"}, []string{"EVALSHA", "EVAL"}},
		{[]string{"-WRONGTYPE"}, []string{"EVALSHA"}},
		{[]string{"$-1"}, []string{"EVALSHA"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent []string
			f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
				sent = append(sent, args[0])
				if len(sent) == 1 {
					return ":1\r\n"
				}
				return test.answers[min(len(sent)-1, len(test.answers))-1] + "\r\n"
			}})
			r := f.rig(t)
			r.mustCall(t, renew())
			b := newBox()
			result := b.await(t, r.send(b, acquire("key", "token")))
			quiet()
			assert.Equal(t, pool.Answered, result.Sent)
			assert.Equal(t, test.sent, sent[1:])
		})
	}
}

// wantedFor is a box that wants its calls to be sent for a number of times that
// it is asked.
type wantedFor struct {
	*box
	times atomic.Int32
}

func (w *wantedFor) Wanted() bool { return w.times.Add(-1) >= 0 }

// An error is no proof that a command was not executed: a proxy may have lost
// the reply of its server.
func TestACallIsNeverSentOnlyIfTheNodeHasNotSeenIt(t *testing.T) {
	t.Parallel()
	for _, answers := range [][]string{
		{"-NOSCRIPT", ":1"},
		{"-NOSCRIPT", "-ERR upstream timed out"},
	} {
		for times := range int32(6) {
			synctest.Test(t, func(t *testing.T) {
				seen := -1 // not the renewal
				f := serve(t, &fake{handle: func(_ int, _ net.Conn, _ []string) string {
					seen++
					if seen == 0 {
						return ":1\r\n"
					}
					return answers[seen-1] + "\r\n"
				}})
				r := f.rig(t)
				r.mustCall(t, renew())
				b := &wantedFor{box: newBox()}
				b.times.Store(times)
				result := b.await(t, r.send(b, acquire("key", "token")))
				quiet()
				assert.Equal(t, seen == 0, result.Sent == pool.Never, "seen %d times, wanted %d times: %+v", seen, times, result)
			})
		}
	}
}

// Once Wanted has returned false, a release that is started then is the last
// that the node hears of the matter, whatever happens to its scripts and its
// connections; provided that nothing became unknown.
func TestAReleaseAfterTheEndOfWantingIsTheLastWord(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				node, r := embedded(t)
				rng := rand.New(rand.NewPCG(seed, 1))
				type claim struct {
					box                *box
					key                string
					acquired, released int
				}
				var claims []*claim
				for i := range 150 {
					if i%25 == 0 {
						// Connections are dropped so often that some seeds never
						// see one live. Calls to a suspect node prove nothing.
						time.Sleep(time.Second)
					}
					c := &claim{box: newBox(), key: fmt.Sprint("key", i)}
					claims = append(claims, c)
					call := acquire(c.key, "token")
					if rng.IntN(3) == 0 {
						node.Set(c.key, "other", 5*time.Millisecond)
					}
					c.acquired = r.send(c.box, call)
					pause := time.Duration(rng.IntN(4)) * time.Millisecond
					var other sync.WaitGroup
					other.Go(func() {
						if pause > 0 {
							time.Sleep(pause)
						}
						c.box.unwanted.Store(true)
						c.released = r.send(c.box, release(c.key))
					})
					switch rng.IntN(12) {
					case 0, 1, 2:
						node.FlushScripts()
					case 3:
						node.DropConnections()
					case 4:
						node.SetDelay(time.Duration(rng.IntN(3)) * time.Millisecond)
					case 5:
						node.SetReplyDelay(time.Duration(rng.IntN(3)) * time.Millisecond)
					}
					other.Wait()
				}
				time.Sleep(time.Second)
				proven := 0
				for _, c := range claims {
					acquired, released := c.box.await(t, c.acquired), c.box.await(t, c.released)
					if acquired.Sent == pool.Maybe || released.Err != nil {
						continue
					}
					proven++
					_, _, held := node.Get(c.key)
					assert.False(t, held, "%s is left behind: %v, %v", c.key, acquired, released)
				}
				assert.Greater(t, proven, 5, "or else this test shows nothing")
			})
		})
	}
}

func TestAnUnwantedAcquireThatWaitsIsNotSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string {
			return bulk(args[3])
		}})
		r := f.rig(t)
		unwanted, wanted := newBox(), newBox()
		first := r.send(unwanted, acquire("first", "token"))
		second := r.send(wanted, acquire("second", "token"))
		unwanted.unwanted.Store(true)
		third := r.send(unwanted, release("third"))
		result := unwanted.await(t, first)
		require.ErrorIs(t, result.Err, pool.ErrUnwanted)
		assert.Equal(t, pool.Never, result.Sent)
		assert.NoError(t, wanted.await(t, second).Err)
		assert.NoError(t, unwanted.await(t, third).Err, "a release grants nothing")
	})
}

func TestScriptsGoAsSourceWhereLoadingThemIsDenied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node, r := embedded(t)
		node.SetError("NOPERM this user has no permissions to run the 'script|load' command", "SCRIPT")
		assert.EqualValues(t, 0, r.mustCall(t, acquire("key", "token")))
		assert.EqualValues(t, 1, r.mustCall(t, release("key")))
		assert.Equal(t, 2, node.CountOf("EVAL"))
		assert.Equal(t, 0, node.CountOf("EVALSHA"))
	})
}

func TestAReplyWithoutACallEndsTheConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{})
		r := f.rig(t)
		r.mustCall(t, acquire("key", "token"))
		_, err := f.conn().Write([]byte(":1\r\n"))
		require.NoError(t, err)
		quiet()
		assert.Equal(t, 2, r.Stat().Connects)
		assert.EqualValues(t, 1, r.mustCall(t, acquire("key", "token")))
	})
}

// When a result is still being delivered while the connection ends, what comes
// after it waits, whoever noticed the end.
func TestResultsKeepTheirOrderWhenTheConnectionEnds(t *testing.T) {
	ends := map[string]func(r *rig){
		"silence": func(*rig) { time.Sleep(time.Second) }, // on this connection, but not on others
		"close":   func(r *rig) { _ = r.Close() },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var answered atomic.Bool // each connection has a goroutine
				f := serve(t, &fake{handle: func(n int, _ net.Conn, _ []string) string {
					if answered.Swap(true) && n == 1 {
						return ""
					}
					return ":1\r\n"
				}})
				r := f.rig(t)
				b := &lateBox{box: newBox()}
				b.deliver = func(id int, _ pool.Result) {
					if id == 1 {
						time.Sleep(2 * time.Second) // as if the scheduler had left it there
					}
				}
				first := r.send(b, acquire("key", "token"))
				second := r.send(b, acquire("key", "token"))
				third := r.send(b, acquire("key", "token"))
				quiet()
				end(r)
				assert.Equal(t, pool.Answered, b.await(t, first).Sent)
				assert.Equal(t, pool.Maybe, b.await(t, second).Sent)
				assert.Equal(t, pool.Maybe, b.await(t, third).Sent)
				assert.Equal(t, []int{first, second, third}, b.delivered())
			})
		})
	}
}

// Whoever waits for a late vote waits for a few round trips, so one that is
// measured far too long is a delay like that of a hung node.
func TestARoundTripIsThatOfTheNodeAndSoonForgetsABusyMoment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		delay := time.Millisecond
		f := serve(t, &fake{
			load: func(_ int, script string) string {
				time.Sleep(80 * time.Millisecond / scripts.Count)
				return bulk(script[:10])
			},
			handle: func(_ int, _ net.Conn, args []string) string {
				time.Sleep(delay)
				if args[0] == "SET" {
					return "$-1\r\n"
				}
				return ":1\r\n"
			},
		})
		r := f.rig(t)
		require.Zero(t, r.Stat().RoundTrip)
		r.mustCall(t, renew())
		require.Zero(t, r.Stat().RoundTrip, "it waited for the connection")
		r.mustCall(t, renew())
		require.Equal(t, delay, r.Stat().RoundTrip)
		delay = 80 * time.Millisecond
		for range 8 {
			r.mustCall(t, renew())
		}
		require.Greater(t, r.Stat().RoundTrip, delay/2)
		delay = time.Millisecond
		for range 6 * 8 {
			r.mustCall(t, renew())
		}
		require.Less(t, r.Stat().RoundTrip, 3*delay)
	})
}

func TestAQueueDoesNotShiftForEveryCall(t *testing.T) {
	t.Parallel()
	var q pool.Queue
	first, next := 0, 0
	rng := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		if rng.IntN(5) < 3 {
			q.Push(pool.Call{Node: next})
			next++
		} else {
			c, ok := q.Pop()
			require.Equal(t, first < next, ok)
			if ok {
				require.Equal(t, first, c.Node)
				first++
			}
		}
		require.Equal(t, next-first, q.Len())
	}
	for q.Len() > 1000 {
		q.Pop()
	}
	for range 100_000 {
		c, _ := q.Pop()
		q.Push(c)
	}
	assert.Less(t, q.Cap(), 16*1000+10_000, "and it does not grow without bound either")
}

func BenchmarkAFullQueue(b *testing.B) {
	var q pool.Queue
	for q.Push(pool.Call{}); q.Len() < q.Cap() || q.Len() < 8000; {
		q.Push(pool.Call{})
	}
	for b.Loop() {
		c, _ := q.Pop()
		q.Push(c)
	}
}

// Servers before Redis 7 hide it in an error of the script.
func TestTheErrorOfACommandInAScriptIsShown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node, r := embedded(t)
		for hidden, want := range map[string]string{
			"@user_script:12: -OOM command not allowed":                      "OOM command not allowed",
			"@user_script:12: @user_script: 12: -READONLY You can't write":   "READONLY You can't write",
			"@user_script: 31: WRONGTYPE Operation against":                  "WRONGTYPE Operation against",
			"@user_script:1: @user_script: 1: The user executing the script": "The user executing the script",
		} {
			node.SetError("ERR Error running script (call to f_9f): "+hidden, "EVALSHA")
			require.EqualError(t, r.call(t, renew()).Err, want)
		}
	})
}
