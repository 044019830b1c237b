package pool_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// unreadReplies has a reply of each kind that a dialer may leave.
var unreadReplies = []string{"+OK\r\n", ":1\r\n", "$-1\r\n", "*0\r\n", info("one", 1000), "-ERR unknown command 'PROXY'\r\n"}

// leaving returns a dialer whose connections, from the given one on, begin with unread replies.
func leaving(f *fake, from int64, unread string) pool.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := f.dial(ctx, network, address)
		if err == nil && f.dials.Load() >= from {
			_, err = io.WriteString(f.conn(), unread)
		}
		return conn, err
	}
}

func TestAConnectionWithUnreadRepliesGetsNoCall(t *testing.T) {
	t.Parallel()
	refusing := func(format string) *fake {
		return &fake{
			load: func(int, string) string { return fmt.Sprintf(format, "script") },
			size: fmt.Sprintf(format, "dbsize"),
			info: func(int) string { return fmt.Sprintf(format, "info") },
		}
	}
	synctest.Test(t, func(t *testing.T) {
		for _, unread := range unreadReplies {
			for _, count := range []int{1, 2, 12} {
				for name, f := range map[string]*fake{
					"Redis":        {},
					"a strict ACL": refusing("-NOPERM this user has no permissions to run the '%s' command\r\n"),
					"Envoy":        refusing("-unsupported command '%s'\r\n"),
					"an older Envoy": {
						load: func(int, string) string { return "-unsupported command 'script'\r\n" },
						size: "-invalid request\r\n",
						info: func(int) string { return "-invalid request\r\n" },
					},
				} {
					r := f.rig(t, withDialer(leaving(serve(t, f), 1, strings.Repeat(unread, count))))
					result := r.call(t, acquire("key", "token"))
					require.ErrorContains(t, result.Err, "the dialer must read", "%s, %d of %q", name, count, unread)
					require.Equal(t, pool.Never, result.Sent)
					require.NoError(t, r.Close())
				}
			}
		}
	})
}

func TestAnUnreadReplyIsNoticedBehindAProxyThatAllowsNoHandshake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const afterTheHangUps = 6
		for _, unread := range append([]string{strings.Repeat("-ERR invalid password\r\n", 3)}, unreadReplies...) {
			r := wrap(t, users(leaving(hangingUp(t, 1000), afterTheHangUps, unread)))
			require.Equal(t, pool.Never, r.call(t, acquire("key", "token")).Sent, unread)
			require.Zero(t, r.Stat().Connects)
			require.NoError(t, r.Close())
		}
	})
}

func TestAProxyThatHasLostTheServerOfTheProbeServesOtherKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := hangingUp(t, 1000)
		f.echo = "-ERR Connection refused\r\n"
		f.rig(t).mustCall(t, acquire("key", "token"))
	})
}

func TestAnUnreadReplyIsNoticedOnAConnectionToAKnownServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, unread := range unreadReplies {
			f := serve(t, &fake{
				sections: map[string]string{"replication": bulk("role:master\r\n"), "memory": bulk("")},
				info: func(int) string {
					return bulk("run_id:one\r\nuptime_in_seconds:1000\r\nmaxmemory_policy:noeviction\r\n")
				},
				handle: func(n int, _ net.Conn, _ []string) string { return fmt.Sprintf(":%d\r\n", n) },
			})
			r := f.rig(t, withDialer(leaving(f, 2, unread)), func(c *pool.Config) { c.MaxLifetime = time.Second })
			for range 10 {
				require.EqualValues(t, 1, r.mustCall(t, renew()), "the first connection stays in use: %q", unread)
				time.Sleep(time.Second)
			}
			require.Greater(t, f.dials.Load(), int64(1))
			require.NoError(t, r.Close())
		}
	})
}

// preparing returns a redigo pool whose Dial passes each connection through prepare.
func preparing(f *fake, prepare func(redis.ConnWithTimeout) (redis.Conn, error)) *redis.Pool {
	return &redis.Pool{DialContext: func(ctx context.Context) (redis.Conn, error) {
		conn, err := users(f.dial).DialContext(ctx)
		if err != nil {
			return nil, err
		}
		return prepare(conn.(redis.ConnWithTimeout))
	}}
}

func TestADialMayLeaveCommandsThatItHasOnlySent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		selecting := func(reply string) pool.Result {
			replies := map[string]string{"SELECT": reply, "PING": "+PONG\r\n"}
			f := serve(t, &fake{handle: func(_ int, _ net.Conn, args []string) string { return replies[args[0]] }})
			r := wrap(t, preparing(f, func(c redis.ConnWithTimeout) (redis.Conn, error) { return c, c.Send("SELECT", 3) }))
			result := r.call(t, scripts.Command("PING"))
			require.NoError(t, r.Close())
			require.Zero(t, f.nowOpen())
			return result
		}
		require.Equal(t, "PONG", selecting("+OK\r\n").Reply)
		require.ErrorContains(t, selecting("-ERR DB index is out of range\r\n").Err, "out of range")
		require.ErrorIs(t, selecting("").Err, pool.ErrTimeout)
	})
}

// keyedConn panics at a command without a key.
type keyedConn struct{ redis.ConnWithTimeout }

func (c keyedConn) DoWithTimeout(d time.Duration, command string, args ...any) (any, error) {
	return c.ConnWithTimeout.DoWithTimeout(d, command, args[0])
}

func TestAWrapperIsRefusedOnlyIfItLacksTimeouts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{})
		wrap(t, preparing(f, func(c redis.ConnWithTimeout) (redis.Conn, error) { return keyedConn{c}, nil })).mustCall(t, renew())

		err := wrap(t, preparing(f, func(c redis.ConnWithTimeout) (redis.Conn, error) {
			return redis.NewLoggingConn(struct{ redis.Conn }{c}, log.New(io.Discard, "", 0), ""), nil
		})).call(t, renew()).Err
		require.ErrorContains(t, err, "embed that interface")
		require.True(t, pool.Permanent(err))
	})
}
