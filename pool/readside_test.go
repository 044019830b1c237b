//go:build unix && !aix

package pool_test

import (
	"context"
	"io"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

// socket makes a pipe look like a socket. A real one stands in where the pool peeks.
type socket struct {
	net.Conn
	peeked *os.File
}

func (s socket) SyscallConn() (syscall.RawConn, error) { return s.peeked.SyscallConn() }

// loneCaller has a pool whose read side is vacant. The server waits for the test to say its replies.
type loneCaller struct {
	*rig
	*box

	server  *fake
	replies chan string
	peer    *os.File // the other end of the socket at which the pool peeks
}

func withLoneCaller(t *testing.T, test func(t *testing.T, c loneCaller)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := loneCaller{box: newBox(), replies: make(chan string, 8)}
		defer close(c.replies)
		ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
		require.NoError(t, err)
		peeked := os.NewFile(uintptr(ends[0]), "client")
		c.peer = os.NewFile(uintptr(ends[1]), "server")
		t.Cleanup(func() { _, _ = peeked.Close(), c.peer.Close() })
		c.server = serve(t, &fake{handle: func(int, net.Conn, []string) string { return <-c.replies }})
		c.rig = c.server.rig(t, withDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := c.server.dial(ctx, network, addr)
			return socket{conn, peeked}, err
		}))
		for range 2 { // to connect, and to ask for the read side
			c.ask(t, ":0\r\n")
			quiet()
		}
		test(t, c)
	})
}

// ask makes a call to which the server says reply, and returns its number.
func (c loneCaller) ask(t *testing.T, reply string) int {
	t.Helper()
	c.replies <- reply
	id := int(c.next.Add(1))
	require.NoError(t, c.Enqueue(pool.Call{Script: renew(), To: c.box, Node: id, Began: c.clock.Elapsed()}))
	c.FlushAndRead(t.Context())
	return id
}

func (c loneCaller) serverSays(text string) { _, _ = io.WriteString(c.server.conn(), text) }

func TestALoneCallerReadsItsOwnReply(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		c.deliver = func(int, pool.Result) { assert.Contains(t, string(debug.Stack()), "FlushAndRead") }
		for range 20 {
			require.Len(t, c.peek(c.ask(t, ":7\r\n")), 1)
			time.Sleep(3 * time.Millisecond)
		}
	})
}

func TestACallerLeavesASlowOrLongReplyToTheGoroutine(t *testing.T) {
	value := strings.Repeat("x", 1000)
	reply := bulk(value)
	for _, prompt := range []int{0, 2, 20, len(reply)} {
		withLoneCaller(t, func(t *testing.T, c loneCaller) {
			began := time.Now()
			id := c.ask(t, reply[:prompt])
			assert.LessOrEqual(t, time.Since(began), 10*time.Millisecond)
			time.Sleep(15 * time.Millisecond)
			c.serverSays(reply[prompt:])
			assert.Equal(t, []byte(value), c.await(t, id).Reply)
			assert.Equal(t, 1, c.Stat().Connects)
		})
	}
}

func TestACallThatDoesNotReadRecallsTheGoroutine(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		c.replies <- ":7\r\n"
		id := c.send(c.box, renew())
		quiet()
		assert.Len(t, c.peek(id), 1)
	})
}

func TestNoReplyOvertakesOneThatACallerDelivers(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		c.deliver = func(id int, _ pool.Result) {
			if id == 3 {
				c.ask(t, ":4\r\n")
				quiet()
			}
		}
		c.ask(t, ":3\r\n")
		quiet()
		assert.Equal(t, []int{1, 2, 3, 4}, c.delivered())
	})
}

func TestAVacantConnectionThatDiesCostsNoCall(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		require.NoError(t, c.server.conn().Close())
		assert.Equal(t, int64(7), c.await(t, c.ask(t, ":7\r\n")).Reply)
	})
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		require.NoError(t, c.server.conn().Close())
		time.Sleep(25 * time.Millisecond)
		assert.Equal(t, 2, c.Stat().Connects, "without a call, the goroutine returns and notices it")
	})
}

func TestNothingIsSentOnAConnectionThatWasDisturbedDuringAVacancy(t *testing.T) {
	for _, disturb := range []func(*os.File) error{
		func(peer *os.File) error { return syscall.Shutdown(int(peer.Fd()), syscall.SHUT_WR) },
		func(peer *os.File) error { _, err := peer.WriteString(":0\r\n"); return err },
	} {
		withLoneCaller(t, func(t *testing.T, c loneCaller) {
			require.NoError(t, disturb(c.peer))
			time.Sleep(time.Millisecond)
			result := c.await(t, c.ask(t, ":7\r\n"))
			assert.Equal(t, int64(7), result.Reply)
			assert.False(t, result.Stale)
			assert.Equal(t, 2, c.Stat().Connects)
		})
	}
}

func TestASurplusReplyIsNotKeptForTheNextCaller(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		c.ask(t, ":1\r\n:1\r\n")
		quiet()
		assert.Equal(t, int64(0), c.await(t, c.ask(t, ":0\r\n")).Reply)
	})
}

func TestCancellationEndsTheReadOfACallerAtOnceAndLosesNoReply(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Microsecond)
		defer cancel()
		began := time.Now()
		require.NoError(t, c.Enqueue(pool.Call{Script: renew(), To: c.box, Began: c.clock.Elapsed()}))
		c.FlushAndRead(ctx)
		assert.Equal(t, time.Microsecond, time.Since(began))
		c.replies <- ":7\r\n"
		assert.Equal(t, int64(7), c.await(t, 0).Reply)
		assert.Equal(t, 1, c.Stat().Connects)
	})
}

func TestCloseEndsTheReadOfACaller(t *testing.T) {
	withLoneCaller(t, func(t *testing.T, c loneCaller) {
		time.AfterFunc(time.Microsecond, func() { assert.NoError(t, c.Close()) })
		assert.ErrorIs(t, c.await(t, c.ask(t, "")).Err, pool.ErrClosed)
	})
}
