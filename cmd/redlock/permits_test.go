//go:build unix

package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestRunLetsAsManyCommandsRunAsThereArePermits(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	args := []string{"run", "--permits", "2", "job", "--", "sh", "-c", "echo $REDLOCK_NAME; cat"}
	first, second := start(t, cluster, args...), start(t, cluster, args...)
	permit := first.line()
	assert.ElementsMatch(t, []string{"job/1", "job/2"}, []string{permit, second.line()})
	third := start(t, cluster, args...)
	for arg, status := range map[string]int{"--try": 193, "other": 196, "--min-hold=1s": 196} {
		assert.Equal(t, status, start(t, cluster, "run", "--permits", "2", arg, "job", "--", "true").status(), arg)
	}
	require.NoError(t, first.stdin.Close())
	assert.Equal(t, permit, third.line())
	require.NoError(t, second.stdin.Close())
	require.NoError(t, third.stdin.Close())
	assert.Equal(t, []int{0, 0, 0}, []int{first.status(), second.status(), third.status()})
}
