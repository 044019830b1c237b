//go:build unix

package main

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestARunThatWaitsForTheRunAroundItGetsOneWarning(t *testing.T) {
	t.Parallel()
	const waits = exitSignal + int(syscall.SIGTERM) // until the test ends it
	for _, test := range []struct {
		outer, inner     string
		status, warnings int
	}{
		{"job", "job", waits, 1},
		{"a b", "b c", waits, 1},
		{"--shared job", "job", waits, 1},
		{"--permits 1 job", "--permits 1 job", waits, 1},
		{"job", "busy", waits, 0},
		{"job", "--try job", exitTaken, 0},
		{"job", "--once 1h -w 60 job", exitOK, 0},
		{"job", "--key-prefix other: job", exitOK, 0},
		{"--shared job", "--shared job", exitOK, 0},
		{"--permits 2 job", "--permits 2 job", exitOK, 0},
	} {
		t.Run(test.outer+" around "+test.inner, func(t *testing.T) {
			t.Parallel()
			cluster := redlocktest.Start(t, 1)
			cluster.Node(0).Set("busy", "another's", 10*eventually)
			cmd := commandLine(t, cluster, strings.Fields("run "+test.outer+" -- env "+asCommand+"=1")...)
			cmd.Args = append(append(cmd.Args, cmd.Path), strings.Fields("run "+test.inner+" -- true")...)
			p := startCommand(t, cmd)
			if test.status == waits {
				awaitRetry(t, cluster.Node(0))
				p.signal(syscall.SIGTERM)
			}
			assert.Equal(t, test.status, p.status(), p.stderr.String())
			assert.Equal(t, test.warnings, strings.Count(p.stderr.String(), "an outer redlock run"), p.stderr.String())
		})
	}
}

// awaitRetry returns when a waiter has joined a queue, and has gone on trying.
func awaitRetry(t *testing.T, node *redlocktest.Node) {
	t.Helper()
	isQueue := func(key string) bool { return strings.HasPrefix(key, "redlock:queue:") }
	require.Eventually(t, func() bool { return slices.ContainsFunc(node.Keys(), isQueue) }, eventually, 10*time.Millisecond)
	before := node.CountOf("EVALSHA")
	require.Eventually(t, func() bool { return node.CountOf("EVALSHA") >= before+2 }, eventually, 10*time.Millisecond)
}
