//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file is about slips that would run the wrong command, or store a password.

func TestAProgramAmongTheNamesIsRefusedUnlessItIsMeantAsOne(t *testing.T) {
	dir, cluster := t.TempDir(), redlocktest.Start(t, 1)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl"), []byte("#!/bin/sh\n"), 0o700)) //nolint:gosec // It must be a program.
	t.Setenv("PATH", dir)
	env := []string{"REDLOCK_NODES=" + cluster.Addrs()[0], "REDLOCK_NO_GUARD=true"}
	lock := func(names string) (int, string, string) {
		return program(t.Context(), env, append(strings.Fields("run "+names), "--", "/bin/sh", "-c", `echo $REDLOCK_NAME`)...)
	}

	for _, names := range []string{
		"migrate kubectl exec db-0", "a b kubectl", "migrate " + dir + "/kubectl", "--shared migrate env",
		"--name migrate kubectl exec db-0", "migrate ./missing.sh",
	} {
		status, out, errs := lock(names)
		assert.Equal(t, exitRunUsage, status, names)
		assert.Empty(t, out, names)
		assert.Regexp(t, `to run it, write "NAME -- .*to lock it, write "--name"`, errs)
	}
	_, _, errs := lock("migrate kubectl exec -it db-0")
	assert.Contains(t, errs, `put "--" before the command`)
	assert.Zero(t, cluster.Node(0).Commands())

	for _, names := range []string{"kubectl migrate", "migrate --name kubectl", "--name migrate --name kubectl"} {
		status, out, errs := lock(names)
		assert.Equal(t, exitOK, status, errs)
		assert.Equal(t, "kubectl migrate\n", out, names)
	}
}

func TestNoSlipStoresOrShowsAPassword(t *testing.T) {
	cluster := redlocktest.Start(t, 1)
	for _, test := range []struct{ variable, args string }{
		{"", "run redis://:sesame@a:1 job"},
		{"", "run job --name redis://sesame@a"},
		{"", "run REDLOCK_PASSWORD=sesame job"},
		{"", "run job API_TOKEN=sesame"},
		{"", "run job -a4sesame"},
		{"", "run --try job -- PGPASSWORD=sesame"},
		{"", "run migrate psql postgres://ann:sesame@db/shop"},
		{"", "exporter --listen redis://:sesame@a:1"},
		{"REDLOCK_PASSWORD=open-sesame", "run job open-sesame"},
		{"REDLOCK_PASSWORD=open-sesame", "run --owner open-sesame job"},
		{"", "run --owner --password sesame job"},
		{"", "run --owner redis://:sesame@a:1 job"},
		{"", "run --permits 2 redis://:sesame@a:1"},
		{"", "run --key-prefix redis://:sesame@a:1 job"},
		{"REDLOCK_KEY_PREFIX=lock: REDLOCK_PASSWORD=sesame", "run job"},
		{"REDLOCK_KEY_PREFIX=lock: API_TOKEN=sesame", "check --prepare"},
		{`REDLOCK_KEY_PREFIX="redis://:sesame@a:1"`, "list"},
		{"", "--previous-nodes a:1 --previous-key-prefix redis://:sesame@a:1 list"},
		{"REDLOCK_PASSWORD=open-the-sesame", "run job:open-the-sesame"},
		{"", "inspect redis://:sesame@a:1"},
		{"", "break --yes redis://:sesame@a:1"},
		{"", "watch redis://:sesame@a:1"},
	} {
		args := strings.Fields(test.args)
		if args[0] == "run" {
			args = append(args, "--", "true")
		}
		env := append(strings.FieldsFunc(test.variable, func(rune) bool { return false }), "REDLOCK_NODES="+cluster.Addrs()[0])

		status, out, errs := program(t.Context(), env, args...)
		assert.Contains(t, []int{exitUsage, exitRunUsage, exitNotFound}, status, test)
		assert.Regexp(t, `password|variable|before the command|a program`, errs, test)
		assert.NotContains(t, out+errs, "sesame", test)
	}
	assert.Zero(t, cluster.Node(0).Commands())
}

func TestABadSwitchSaysWhatIsWanted(t *testing.T) {
	_, _, errs := program(t.Context(), nil, "run", "--fence=maybe", "job", "--", "true")
	assert.Contains(t, errs, "--fence: want true or false")

	_, _, errs = program(t.Context(), nil, "run", "--permits=many", "job", "--", "true")
	assert.NotContains(t, errs, "true or false")
}

func TestABreakOfOtherDataIsNoOutage(t *testing.T) {
	cluster := redlocktest.Start(t, 1)
	conn, err := redis.Dial("tcp", cluster.Addrs()[0])
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.Do("HSET", "user", "name", "ann")
	require.NoError(t, err)

	status, _, errs := program(t.Context(), nil, "--nodes", cluster.Addrs()[0], "--node-timeout", "1m", "break", "--foreign", "--yes", "user")
	assert.Equal(t, exitFailed, status)
	assert.Contains(t, errs, "holds other data")
}

func TestATimeoutNamesItsFlag(t *testing.T) {
	cluster := redlocktest.Start(t, 1)
	cluster.Node(0).Hang()
	status, _, errs := program(t.Context(), nil, "--nodes", cluster.Addrs()[0], "--node-timeout", "10ms", "run", "--try", "job", "--", "true")
	assert.Equal(t, exitNoQuorum, status)
	assert.Contains(t, errs, "raise --node-timeout")
}

func TestInspectMentionsAPauseThatIsUnderWay(t *testing.T) {
	cluster := redlocktest.Start(t, 1)
	require.NoError(t, cluster.Node(0).RestartEmpty())
	env := []string{"REDLOCK_NODES=" + cluster.Addrs()[0], "REDLOCK_NODE_TIMEOUT=2s", "REDLOCK_FAILOVER_GUARD=1h"}
	_, out, _ := program(t.Context(), env, "inspect", "job")
	require.NotContains(t, out, "pause")

	status, _, _ := program(t.Context(), env, "run", "--try", "--wait-for-guard=false", "job", "--", "true")
	require.Equal(t, exitNoQuorum, status)
	_, out, _ = program(t.Context(), env, "inspect", "job")
	assert.Contains(t, out, "the guard pauses new locks on "+cluster.Addrs()[0])
	_, out, _ = program(t.Context(), env, "--json", "inspect", "job")
	assert.Contains(t, out, `"pause_ms":`)
}
