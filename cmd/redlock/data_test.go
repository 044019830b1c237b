package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// clusterWithData starts nodes that have a balance without a TTL, and a secret in the shape of a token.
func clusterWithData(t *testing.T) (*redlocktest.Cluster, []string) {
	t.Helper()
	cluster, env := clusterWith(t)
	for i := range cluster.Len() {
		cluster.Node(i).Set("account", "1500", 0)
		cluster.Node(i).Set("reset", "Zk3v9QpLm2Xc7RtY8uWb1A.verifier", time.Hour)
	}
	return cluster, env
}

func TestListCountsOtherKeysOnStandardError(t *testing.T) {
	_, env := clusterWithData(t)

	status, out, errs := program(t.Context(), env, "list")
	assert.Equal(t, exitOK, status)
	assert.NotContains(t, out+errs, "reset")
	assert.Regexp(t, `^redlock: left out 2 other keys, .* give a key prefix or a pattern`, errs)

	_, out, errs = program(t.Context(), env, "list", "--json")
	assert.Empty(t, out)
	assert.JSONEq(t, `{"left_out": {"other_keys": 2}}`, errs)

	_, out, errs = program(t.Context(), env, "list", "*")
	assert.Regexp(t, `\(no label\) +reset\n$`, out)
	assert.Empty(t, errs)
}

func TestWatchTellsEachKindOfOmissionOnce(t *testing.T) {
	var errs bytes.Buffer
	tell := tellingOnce(&cli.Command{ErrWriter: &errs})
	for _, left := range []admin.LeftOut{{}, {OtherKeys: 1}, {OtherKeys: 2}, {}, {OtherKeys: 3, Locks: 4}, {Locks: 5}} {
		tell(left)
	}
	assert.Regexp(t, `^redlock: left out 1 other key,.*\nredlock: left out 4 locks,.*\n$`, errs.String())
}

func TestInspectCallsAKeyWithoutATTLNeitherHeldNorFree(t *testing.T) {
	_, env := clusterWithData(t)

	status, out, _ := program(t.Context(), env, "inspect", "account")
	assert.Equal(t, exitFailed, status)
	assert.True(t, strings.HasPrefix(out, "account: blocked: a key without a TTL"), out)

	_, out, _ = program(t.Context(), env, "inspect", "--json", "account")
	assert.Contains(t, out, `"state":"blocked","owner":"","ttl_ms":null`)
}

func TestBreakRefusesOtherDataBeforeItAsks(t *testing.T) {
	t.Parallel()
	cluster, env := clusterWithData(t)
	for want, args := range map[string][]string{
		`^redlock: "account" was not broken: its key has no TTL[^-]*$`: {"--yes", "--foreign", "account"},
		`^redlock: "reset" was not broken: .* pass --foreign\n$`:       {"--yes", "reset"},
		`^redlock: "reset" was not broken: its value`:                  {"reset"},
	} {
		status, out, errs := programApart(t, env, append([]string{"break"}, args...)...)
		assert.Equal(t, exitFailed, status)
		assert.Regexp(t, want, errs)
		assert.NotContains(t, out+errs, "verifier")
		assert.Len(t, cluster.Holders(args[len(args)-1]), 1)
	}

	status, _, _ := programApart(t, env, "break", "--yes", "--foreign", "reset")
	assert.Equal(t, exitOK, status)
	assert.Empty(t, cluster.Holders("reset"))
}
