package main

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

func TestTheReportIsWellFormed(t *testing.T) {
	row := &row{key: "pair-1", title: "1 goroutine"}
	rep := &report{outcomes: []*outcome{{row, []*result{
		{subject: nameOurs, perOp: []time.Duration{2, 1, 3}, ops: 3},
		{subject: nameRedsync, perOp: []time.Duration{8, 4, 3}, ops: 3, failures: 1},
	}}}}
	assert.Contains(t, rep.markdown(), "| | go-redlock | redsync, redigo |\n|---|--:|--:|\n| 1 goroutine | 0.0 µs | **4.00×** (1 of 4 failed) |\n")
}

// TestAHandOffIsMeasured keeps the scenes from rotting: nothing but the command plays them otherwise.
func TestAHandOffIsMeasured(t *testing.T) {
	c, err := startCluster(3)
	if errors.Is(err, servers.ErrNotInstalled) {
		t.Skip(err)
	}
	require.NoError(t, err)
	defer func() { require.NoError(t, c.close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	got, err := handOffs(ctx, openedOurs(c.addrs), 1, 5)
	require.NoError(t, err)
	assert.Len(t, got, 5)
}
