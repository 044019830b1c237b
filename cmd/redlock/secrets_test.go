package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// Servers repeat the arguments of a command that they do not know, and people
// make mistakes when they write addresses.
func TestNoOutputShowsAPassword(t *testing.T) {
	const password = "hunter2secret"
	cluster := redlocktest.Start(t, 3)
	node := cluster.Node(0).Addr()
	var repeating []string
	for i, addr := range cluster.Addrs() {
		cluster.Node(i).SetError("ERR unknown command 'AUTH', with args beginning with: '"+password+"' ", "AUTH")
		repeating = append(repeating, "redis://:"+password+"@"+addr)
	}
	for name, nodes := range map[string]string{
		"a server that repeats it":    strings.Join(repeating, ","),
		"a server, and a comma in it": "redis://:" + password + "," + password + "@" + node,
		"a slash in the password":     "redis://:x/" + password + "@" + node,
		"a port that is no number":    "redis://:" + password + "@" + node + "x",
		"an unknown scheme":           "http://:" + password + "@" + node,
		"a forgotten scheme":          "bob:" + password + "@" + node,
		"a scheme of another kind":    "redis:" + password + "@" + node,
		"an escape that is not one":   "redis://:%zz" + password + "@" + node,
	} {
		for _, args := range [][]string{
			{"inspect", "job"},
			{"list"},
			{"break", "job"},
			{"check"},
			{"run", "--wait", "0s", "job", "--", "true"},
			{"bench", "--duration", "1ms"},
			{"demo"},
			{"watch"},
			{"--help"},
			{"run", "--help"},
		} {
			for _, flags := range [][]string{{"-v"}, {"-v", "--json"}} {
				if args[0] == "watch" && strings.HasPrefix(name, "a server") {
					continue // it waits for the nodes
				}
				_, out, errs := program(t.Context(), []string{"REDLOCK_NODES=" + nodes}, append(flags, args...)...)
				assert.NotContains(t, out+errs, password, "%s: %v", name, args)
				assert.NotEmpty(t, out+errs)
			}
		}
	}
}

func TestAMisquotedAddressIsNotRepeated(t *testing.T) {
	url := "redis://:hunter2@" + redlocktest.Start(t, 1).Node(0).Addr()
	for _, args := range [][]string{{"--nodes " + url, "list"}, {"run", "--nodes " + url}, {url, "--help"}} {
		for _, flag := range []string{"-v", "--json"} {
			_, out, errs := program(t.Context(), nil, append([]string{flag}, args...)...)
			assert.NotContains(t, out+errs, "hunter2")
			assert.Contains(t, errs, "not shown")
		}
	}
}

// An empty variable in a script, as in "--wait $WAIT", lets a flag take the next argument for its value.
func TestAnAddressThatAFlagTakesForItsValueIsNotRepeated(t *testing.T) {
	const nodes = `--nodes=redis://:hunter2"x@127.0.0.1:1`
	env := []string{"REDLOCK_NODES=" + redlocktest.Start(t, 1).Node(0).Addr()}
	lines := [][]string{
		{"exporter", "--listen", nodes},
		{"run", "--owner", "--node=redis+sentinel://127.0.0.1:1/m?sentinel_password=hunter2", "job", "--", "true"},
		{"run", "--owner", "--nodes", strings.TrimPrefix(nodes, "--nodes="), "job", "--", "true"},
		{"run", "--owner", strings.Replace(nodes, "nodes", "node", 1), "job", "--", "true"},
	}
	for _, flag := range []string{"--wait", "--permits", "--once", "--ttl", "--node-timeout", "--owner", "--key-prefix", "--password-file", "--tls-ca"} {
		lines = append(lines, []string{"run", flag, nodes, "job", "--", "true"})
	}

	for _, line := range lines {
		flag := line[1]
		status, out, errs := program(t.Context(), env, line...)
		assert.Contains(t, []int{exitUsage, exitRunUsage}, status, flag)
		assert.Contains(t, errs, flag)
		assert.NotContains(t, out+errs, "hunter2", flag)
	}
}

func TestAPasswordThatIsPartOfAnotherValueIsNotShown(t *testing.T) {
	const assignment = " REDLOCK_PASSWORD=hunter2"
	c := redlocktest.Start(t, 2)
	env := []string{"REDLOCK_NODES=" + strings.Join(c.Addrs(), ",") + ",unix:///missing.sock" + assignment, "REDLOCK_NODE_TIMEOUT=10s"}

	_, report, warnings := program(t.Context(), env, "check", "--prepare")
	status, _, log := program(t.Context(), env, "run", "-v", "--try", "--min-hold", "10s", "job", "--", "true")
	assert.Zero(t, status, log)
	assert.Contains(t, report, "REDLOCK_PASSWORD=…")
	assert.NotContains(t, report+warnings+log, "hunter2")
}

func TestCheckFindsAMalformedTTLButKeepsItsStatus(t *testing.T) {
	env := []string{"REDLOCK_NODES=" + redlocktest.Start(t, 1).Node(0).Addr(), "REDLOCK_NODE_TIMEOUT=10s", "REDLOCK_TTL=30s REDLOCK_PASSWORD=hunter2"}
	status, report, _ := program(t.Context(), env, "check", "--json")
	assert.Zero(t, status)
	assert.Contains(t, report, `"what":"ttl"`)
	assert.NotContains(t, report, "hunter2")
}
