package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	tokens "github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestSubcommandsShowTheListsOfNodes(t *testing.T) {
	t.Parallel()
	c := redlocktest.Start(t, 3)
	c.Node(0).Set("job", tokens.New("web1", 1), time.Hour)
	plain := []string{"REDLOCK_NODES=" + strings.Join(c.Addrs(), ","), "REDLOCK_NODE_TIMEOUT=10s"}
	moving := append([]string{"REDLOCK_PREVIOUS_NODES=" + c.Node(0).Addr()}, plain...)
	split := []string{"REDLOCK_KEY_PREFIX=new:", "REDLOCK_PREVIOUS_KEY_PREFIX=old:", "REDLOCK_PREVIOUS_NODES=" + c.Node(0).Addr(), plain[0], plain[1]}
	c.Node(0).Set("old:job", tokens.New("old", 1), time.Hour)
	for i, value := range slices.Repeat([]string{tokens.New("new", 3)}, 3) {
		c.Node(i).Set("new:job", value, time.Hour)
	}
	for _, step := range []struct {
		env    []string
		args   string
		status int
		want   string
	}{
		{plain, "inspect job", 1, `^job: lost majority\nwarning: web1 has a list of 1 node, not 3\n`},
		{plain, "list", 0, `job  \(warning: web1 has a list of 1 node, not 3`},
		{plain, "list --json", 0, `"nodes_differ":{"owner":"web1","theirs":1,"ours":3}`},
		{plain, "check", 1, `error: holders\n.*"job".*"web1"`},
		{moving, "inspect job", 0, `^job: held by web1 .*\n.* \(both\) .* web1\n.* \(new\) +free\n`},
		{moving, "inspect --json job", 0, `"list":"both".*"previous_quorum":1}`},
		{moving, "check --prepare --previous-failover-guard 0", 0, `(?s)\(both\).*verdict for the new list.*warning: assuming.*the new list is ready`},
		{moving, "check --failover-guard 9s --failover-delay 20s --previous-failover-delay 0", 0, `delay 20s\nprevious list: .*delay 2s \(20s to a promoted replica\)\n`},
		{moving, "check --failover-guard 9s --failover-delay 20s --previous-failover-guard 0", 0, `delay 20s\nprevious list: .*restart guard 0s\n`},
		{moving, "check --previous-failover-guard 9s", 0, `assumes .* on the previous list within 20s.*--previous-failover-delay`},
		{moving, "check --json", 0, `"list":"new".*"move":{"ready":true}`},
		{split, "inspect job", 0, `warning: each list has a holder of its own`},
		{split, "list --json", 0, `"two_holders":true`},
		{split, "check", 1, `(?s)"job" has two holders.*previous list: key prefix "old:"`},
		{append(plain, "REDLOCK_PREVIOUS_NODES=127.0.0.1:1", "REDLOCK_KEY_PREFIX=x:"), "check", 1, `no errors, but the previous one has`},
		{moving, "break -y job", 0, `broken; it was held by web1`},
	} {
		status, stdout, stderr := programApart(t, step.env, strings.Fields(step.args)...)
		assert.Equal(t, step.status, status, step.args+": "+stderr)
		assert.Regexp(t, step.want, stdout)
	}
}

func TestOnlyTheTextOfCheckWaitsForAPauseOfThePreviousList(t *testing.T) {
	c := redlocktest.Start(t, 2)
	env := []string{
		slowMachine, "REDLOCK_NODES=" + c.Node(1).Addr(), "REDLOCK_RESTART_GUARD=0",
		"REDLOCK_PREVIOUS_NODES=" + c.Node(0).Addr(), "REDLOCK_PREVIOUS_KEY_PREFIX=", "REDLOCK_PREVIOUS_FAILOVER_GUARD=1h",
	}

	status, text, _ := program(t.Context(), env, "check")
	assert.Zero(t, status)
	assert.Contains(t, text, "the previous list has a pause to come")
	assert.NotContains(t, text, "is ready")

	status, text, _ = program(t.Context(), env, "check", "--prepare")
	assert.Zero(t, status)
	assert.Contains(t, text, "a guard pauses a node of the previous list")
	assert.NotContains(t, text, "is ready")

	_, report, _ := program(t.Context(), env, "check", "--json")
	assert.Contains(t, report, `"move":{"ready":true}`)
}

func TestAMoveWithAMissingLineIsWarnedOf(t *testing.T) {
	c := redlocktest.Start(t, 2)
	old := "REDLOCK_PREVIOUS_NODES=" + c.Node(0).Addr()
	for _, test := range []struct {
		env  []string
		want string
	}{
		{[]string{old, "REDLOCK_PREVIOUS_KEY_PREFIX="}, `^$`},
		{[]string{old}, `set REDLOCK_PREVIOUS_KEY_PREFIX`},
		{[]string{old, "REDLOCK_PREVIOUS_KEY_PREFIX=", "REDLOCK_OLD_FAILOVER_GUARD="}, `unknown variable.*REDLOCK_OLD_FAILOVER_GUARD`},
		{[]string{"REDLOCK_PREVIOUS_KEY_PREFIX="}, `no previous nodes.*REDLOCK_PREVIOUS_KEY_PREFIX`},
		{[]string{"REDLOCK_PREVIOUS_NODES="}, `no previous nodes`},
	} {
		env := append(test.env, "REDLOCK_NODES="+c.Node(1).Addr(), "REDLOCK_KEY_PREFIX=lock:", "REDLOCK_NODE_TIMEOUT=10s")
		status, _, stderr := program(t.Context(), env, "run", "job", "--", "true")
		assert.Zero(t, status, test.env)
		assert.Regexp(t, test.want, stderr, test.env)
	}
}
