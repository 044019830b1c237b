package services

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/port"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

func haproxy(t *testing.T, behind []*servers.Server) string {
	t.Helper()
	addr := net.JoinHostPort(loopback, freePort(t))
	runProxy(t, addr, fmt.Sprintf(`global
  maxconn 200
listen redis
  mode tcp
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  bind %s
  server master %s
`, addr, behind[0].Addr()), "haproxy", "-db", "-f")
	return addr
}

func twemproxy(t *testing.T, behind []*servers.Server) string {
	t.Helper()
	addr := net.JoinHostPort(loopback, freePort(t))
	runProxy(t, addr, fmt.Sprintf(`locks:
  listen: %s
  redis: true
  redis_auth: %s
  distribution: modula
  servers:
    - %s:1 first
    - %s:1 second
`, addr, password, behind[0].Addr(), behind[1].Addr()), "nutcracker", "-a", loopback, "-s", freePort(t), "-c")
	return addr
}

func freePort(t *testing.T) string {
	t.Helper()
	number, err := port.Reserve(loopback)
	require.NoError(t, err)
	return strconv.Itoa(number)
}

// runProxy runs a program until the test ends, with a file that holds config as its last argument.
func runProxy(t *testing.T, addr, config, program string, args ...string) {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + program)
	}
	if err != nil && os.Getenv("REDLOCK_TEST_STRICT") != "true" {
		t.Skipf("no %s in PATH (on Debian: apt-get install %[1]s)", program)
	}
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	cmd := exec.CommandContext(t.Context(), path, append(args, file)...)
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	require.Eventually(t, func() bool {
		conn, err := redis.Dial("tcp", addr, redis.DialPassword(password))
		return err == nil && conn.Close() == nil
	}, patience, tick, "%s does not answer", program)
}
