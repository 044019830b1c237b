package admin_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

func serveAsSentinel(conn net.Conn) {
	const info = "# Server\r\nredis_mode:sentinel\r\n"
	commands := redis.NewConn(conn, 0, 0)
	for replies := ""; ; {
		command, err := redis.Strings(commands.Receive())
		if err != nil {
			return
		}
		if command[0] == "INFO" {
			replies += fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
		} else {
			replies += "-ERR unknown command\r\n"
		}
		if command[0] != "SCRIPT" { // The handshake is pipelined, and a pipe has no buffer.
			_, _ = io.WriteString(conn, replies)
			replies = ""
		}
	}
}

func TestLockingAndCheckNameAServerOfTheWrongKind(t *testing.T) {
	for _, test := range []struct {
		addr, says string
		serve      func(net.Conn)
	}{
		{"node:1", "a Sentinel", serveAsSentinel},
		{"rediss://node:1", "TLS handshake", func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }},
		{"node:1", "wants TLS", func(c net.Conn) { _, _ = c.Read(make([]byte, 1<<16)) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, err := redlock.New([]string{test.addr}, redlock.WithDialer(func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go func() {
					test.serve(theirs)
					_ = theirs.Close()
				}()
				return ours, nil
			}))
			require.NoError(t, err)
			defer l.Close()
			_, err = l.TryAcquire(t.Context(), job)
			require.ErrorContains(t, err, test.says)
			report, err := admin.Of(l).Check(t.Context())
			require.NoError(t, err)
			require.Contains(t, report.Findings[len(report.Findings)-1].Seen, test.says)
		})
	}
}
