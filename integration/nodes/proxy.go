package nodes

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// A ProxyProgram is a real proxy, such as haproxy.
type ProxyProgram struct {
	Name     string
	Args     []string // The file with Config follows these.
	Config   string
	Addr     string // where Config makes it listen
	Password string // of the servers behind it
}

// Run starts the proxy, waits until it accepts a login, and stops it when the test ends. If the
// program is missing, Run skips the test, or fails it if TEST_REDLOCK_STRICT is true.
func (p ProxyProgram) Run(tb testing.TB) {
	tb.Helper()
	path, err := exec.LookPath(p.Name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + p.Name)
	}
	if err != nil && os.Getenv("TEST_REDLOCK_STRICT") != "true" {
		tb.Skipf("no %s in PATH (on Debian: apt-get install %[1]s)", p.Name)
	}
	require.NoError(tb, err)
	file := filepath.Join(tb.TempDir(), "config")
	require.NoError(tb, os.WriteFile(file, []byte(p.Config), 0o600))
	cmd := exec.CommandContext(tb.Context(), path, append(p.Args, file)...)
	cmd.Stderr = tb.Output()
	require.NoError(tb, cmd.Start())
	tb.Cleanup(func() { _ = cmd.Wait() })
	require.NoError(tb, servers.Await(p.Name, func() (bool, error) {
		conn, err := redis.Dial("tcp", p.Addr, redis.DialPassword(p.Password))
		if err != nil {
			return false, err
		}
		return true, conn.Close()
	}))
}
