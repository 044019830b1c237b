package wire_test

import (
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool/internal/wire"
)

// turnedAway is a connection whose server has sent a reason and hung up.
type turnedAway struct {
	net.Conn
	reason io.Reader
}

func (c turnedAway) Read(p []byte) (int, error) { return c.reason.Read(p) }
func (turnedAway) Write([]byte) (int, error)    { return 0, syscall.EPIPE }

func TestAFailedWriteOfAnyLengthGivesTheServersReason(t *testing.T) {
	for _, length := range []int{10, 10_000, 100_000} {
		near, far := net.Pipe()
		conn := wire.Over(turnedAway{near, strings.NewReader("-ERR max number of clients reached\r\n")})
		conn.Gather()

		err := conn.FlushOrExplain(conn.Send("SCRIPT", "LOAD", strings.Repeat("x", length)))
		require.ErrorContains(t, err, "max number of clients", "%d bytes", length)
		conn.Cut()
		require.NoError(t, far.Close())
	}
}
