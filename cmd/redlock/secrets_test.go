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
			if args[0] == url && errs == "" { // Newer versions of urfave/cli ignore a word before --help.
				assert.Contains(t, out, "COMMANDS")
				continue
			}
			assert.Contains(t, errs, "not shown")
		}
	}
}
