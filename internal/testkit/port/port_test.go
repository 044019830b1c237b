package port

import (
	"net"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// portToTake tells this test, run in a second process, which port to reserve.
const portToTake = "TEST_REDLOCK_PORT_TO_TAKE"

func TestAStoppedServersPortIsKeptFromOtherTestProcesses(t *testing.T) {
	if text := os.Getenv(portToTake); text != "" {
		port, err := strconv.Atoi(text)
		require.NoError(t, err)
		require.Error(t, reserve("127.0.0.1", port))
		return
	}
	port, err := Reserve("127.0.0.1")
	require.NoError(t, err)
	other := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
	other.Env = append(os.Environ(), portToTake+"="+strconv.Itoa(port))
	out, err := other.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestAReleasedPortIsNoLongerHeld(t *testing.T) {
	number, err := Reserve("127.0.0.1")
	require.NoError(t, err)
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(number))
	_, err = net.ListenPacket("udp", addr)
	require.Error(t, err)

	Release(addr)
	socket, err := net.ListenPacket("udp", addr)
	require.NoError(t, err)
	require.NoError(t, socket.Close())
}
