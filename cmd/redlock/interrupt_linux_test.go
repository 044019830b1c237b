package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestCtrlCStopsALoopUnlessTheCommandHandlesIt(t *testing.T) {
	t.Parallel()
	// The last program says that it is ready, because a shell could lose a signal just before exec.
	ready := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(ready, []byte("ready\n"), 0o600))
	for name, test := range map[string]struct {
		job   string
		stops bool
	}{
		"it dies":                    {"exec tail -f " + ready, true},
		"it dies with the terminal":  {"read line; exec tail -f " + ready, true},
		"it cleans up and exits 130": {`trap "exit 130" INT; echo ready; while :; do sleep 0.1; done`, true},
		"it exits with 3":            {`trap "exit 3" INT; echo ready; while :; do sleep 0.1; done`, false},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := redlocktest.Start(t, 1)
			screen, p := onTerminal(t, cluster, `for i in 1; do "$R" run job -- sh -c '`+test.job+`'; echo "went on after $?"; done`)
			screen.send("a line\n")
			screen.await("ready", 1)
			// Until bash sleeps in its wait for redlock, Ctrl-C ends it whatever the command does.
			awaitState(t, p.cmd.Process.Pid, "S")
			screen.send(ctrlC)
			p.status()
			assert.Equal(t, test.stops, p.diedOf(syscall.SIGINT), screen.shown.String())
			if !test.stops {
				screen.await("went on after 3", 1)
			}
			assert.Empty(t, cluster.Holders("job"))
		})
	}
}

func TestStatus130WithoutCtrlCIsOnlyAStatus(t *testing.T) {
	t.Parallel()
	p := start(t, redlocktest.Start(t, 1), "run", "job", "--", "sh", "-c", "exit 130")
	assert.Equal(t, 130, p.status())
	assert.False(t, p.diedOf(syscall.SIGINT))
}
