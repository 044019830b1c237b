//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestARunThatWaitsForTheRunAroundItGetsOneWarning(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		outer, inner     string
		status, warnings int
	}{
		{"job", "-w 2 job", exitTaken, 1},
		{"a b", "-w 2 b c", exitTaken, 1},
		{"--shared job", "-w 2 job", exitTaken, 1},
		{"--permits 1 job", "-w 2 --permits 1 job", exitTaken, 1},
		{"job", "-w 2 busy", exitTaken, 0},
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
			assert.Equal(t, test.status, p.status(), p.stderr.String())
			assert.Equal(t, test.warnings, strings.Count(p.stderr.String(), "an outer redlock run"), p.stderr.String())
		})
	}
}
