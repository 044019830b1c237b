//go:build unix

package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// shellOn runs a line with the command in PATH, and the variables for one server.
func shellOn(t *testing.T, s *servers.Server, line string) (output string, err error) {
	t.Helper()
	path, err := command()
	require.NoError(t, err)
	shell := exec.CommandContext(t.Context(), "sh", "-c", line)
	shell.Env = []string{"PATH=" + filepath.Dir(path) + ":" + os.Getenv("PATH"), "REDLOCK_NODES=" + s.Addr(), "REDLOCK_NODE_TIMEOUT=3s"}
	out, err := shell.CombinedOutput()
	return string(out), err
}

func TestRunWarnsOfEvictionOnlyOnceKeysWereEvicted(t *testing.T) {
	t.Parallel()
	server, err := servers.For(t).Server("maxmemory 4mb", "maxmemory-policy volatile-lru")
	require.NoError(t, err)
	printed := func(line string) string {
		out, err := shellOn(t, server, line)
		require.NoError(t, err, out)
		return out
	}
	const run = "redlock run --no-guard job -- true" // A guard would also warn of its pauses.
	assert.Empty(t, printed(run))

	for i := range 100 {
		_, err := server.Do("SET", i, strings.Repeat("x", 50_000), "EX", 3600)
		require.NoError(t, err)
	}
	_, err = server.Do("FLUSHALL") // The lock itself must not be evicted.
	require.NoError(t, err)
	assert.Regexp(t, `^[^\n]*level=WARN msg="node may evict locks[^\n]*volatile-lru[^\n]* evicted_keys=\d+\n$`, printed(run+" 2>&1 >/dev/null"))
	assert.Equal(t, 1, strings.Count(printed("redlock -v run --no-guard job -- true"), "may evict"))

	// Nobody reads the pipe that is standard error, and the first writer has filled it.
	const stalled = `cd "$0" && mkfifo full && exec 3<>full && { timeout 1 cat /dev/zero >&3; timeout 30 ` + run + ` 2>&3; }`
	assert.Empty(t, printed("sh -c '"+stalled+"' "+t.TempDir()))

	_, err = server.Do("CONFIG", "SET", "maxmemory-policy", "noeviction")
	require.NoError(t, err)
	assert.Empty(t, printed(run))
}

func TestTheManualsLineStopsADeploymentUnlessTheVerdictsAreYes(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		servers.SkipUnlessStrict(t, "no jq here")
	}
	line := strings.TrimSpace(manual.DeploymentGate.Text(t))

	const guard = "REDLOCK_FAILOVER_GUARD=10s "
	cache := []string{"maxmemory 1gb", "maxmemory-policy volatile-lru"}
	for name, test := range map[string]struct {
		variables string
		settings  []string
		denied    string // is a command that the user may not run
		passes    bool
		summary   string // is in the text of check
	}{
		"a guarded server":      {variables: guard, passes: true},
		"the default guard":     {passes: true},
		"no guard":              {variables: "REDLOCK_NO_GUARD=true "},
		"eviction that pauses":  {variables: guard, settings: cache, passes: true},
		"accepted eviction":     {variables: guard + "REDLOCK_ACCEPT_EVICTION=true ", settings: cache},
		"a wrong variable":      {variables: "REDLOCK_FAILOVER_GUARD=soon "},
		"a malformed TTL":       {variables: guard + "REDLOCK_TTL=10 ", summary: "correct REDLOCK_TTL"},
		"a TTL above the guard": {variables: guard + "REDLOCK_TTL=11s "},
		"no INFO":               {denied: "info", summary: "the setup could not be judged"},
		"a release that fails":  {settings: []string{"rename-command DEL REMOVE", "appendonly yes", "appendfsync always"}, summary: "a command is renamed"},
	} {
		t.Run(name, func(t *testing.T) {
			server, err := servers.For(t).Server(test.settings...)
			require.NoError(t, err)
			if test.denied != "" {
				_, err = server.Do("ACL", "SETUSER", "default", "-"+test.denied)
				require.NoError(t, err)
			}
			out, err := shellOn(t, server, test.variables+line)
			assert.Equal(t, test.passes, err == nil, out)

			out, _ = shellOn(t, server, test.variables+"redlock check")
			assert.Contains(t, out, test.summary)
			assert.Equal(t, test.denied == "info", strings.Contains(out, "could not be judged"), out)
		})
	}
}
