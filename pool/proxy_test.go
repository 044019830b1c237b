package pool_test

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

func acquireTwo() *scripts.Call {
	return scripts.Acquire([]string{"a", "b"}, "token", ttl, scripts.Fencing{})
}

// scriptsOnly returns a server that runs scripts, with one reply for the handshake and one for all else.
func scriptsOnly(t *testing.T, handshake, other string) *fake {
	t.Helper()
	return serve(t, &fake{
		size: other,
		load: func(int, string) string { return handshake },
		info: func(int) string { return handshake },
		handle: func(_ int, _ net.Conn, args []string) string {
			if args[0] == "EVAL" {
				return ":1\r\n"
			}
			return other
		},
	})
}

// hangingUp returns a server that closes its first connections at anything but a script with a key.
func hangingUp(t *testing.T, connections int) *fake {
	t.Helper()
	return serve(t, &fake{opened: func(n int, conn net.Conn) bool {
		if n > connections {
			return true
		}
		for r := bufio.NewReader(conn); ; {
			if args, err := readCommand(r); err != nil || args[0] != "EVAL" || args[2] == "0" {
				_ = conn.Close()
				return false
			}
			_, _ = io.WriteString(conn, ":1\r\n")
		}
	}})
}

func TestAShardingProxyLocksOneNameAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const old, recent = "-unsupported command 'x'\r\n", "-ERR unknown command 'x'\r\n"
		for _, f := range []*fake{hangingUp(t, 1000), scriptsOnly(t, old, old), scriptsOnly(t, recent, recent), scriptsOnly(t, info("one", 1), recent)} {
			r := f.rig(t)
			r.mustCall(t, scripts.Acquire([]string{"a"}, "token", ttl, scripts.Fencing{Least: 1, TTL: ttl}))
			err := r.call(t, acquireTwo()).Err
			require.ErrorContains(t, err, "different servers")
			require.True(t, pool.Permanent(err))
			r.Listen(func(string, error) {}, func(string) {})
			time.Sleep(20 * time.Second)
			require.LessOrEqual(t, f.dials.Load(), int64(6))
		}
	})
}

func TestAPlainServerIsNotTakenForAProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const denied = "-NOPERM no\r\n"
		for _, f := range []*fake{hangingUp(t, 1), hangingUp(t, 4), scriptsOnly(t, denied, denied), scriptsOnly(t, "-ERR unknown command\r\n", ":0\r\n")} {
			f.rig(t).mustCall(t, acquireTwo())
		}
	})
}

func TestAClusterMayCallItselfStandaloneAndHaveARangeForEachSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ranges := "*16384\r\n" + strings.Repeat("*4\r\n:0\r\n:0\r\n"+strings.Repeat("*3\r\n"+bulk("fake")+":6379\r\n"+bulk(strings.Repeat("a", 40)), 2), 16384)
		r := serve(t, &fake{
			info:   func(int) string { return bulk("redis_mode:standalone\r\ncluster_enabled:1\r\n") },
			handle: func(int, net.Conn, []string) string { return ranges },
		}).rig(t)
		require.Len(t, r.mustCall(t, scripts.Command("CLUSTER", "SLOTS")), 16384)
		m, _ := r.Cluster()
		require.NotNil(t, m)
	})
}

func TestWithoutARunIDEachNewConnectionCountsAsARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{info: func(int) string { return bulk("uptime_in_seconds:1000\r\n") }})
		r := f.rig(t, withRestartGuard(time.Minute))
		r.mustCall(t, acquire("key", "token"))
		require.NoError(t, f.conn().Close())
		quiet()
		require.ErrorIs(t, r.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
	})
}
