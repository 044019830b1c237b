//go:build unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestReadersRunTogetherAndAreShownAndBroken(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 1)
	ann := start(t, cluster, "run", "-s", "--ttl=1h", "--owner=ann", "job", "--", "sh", "-c", "echo $REDLOCK_TOKEN; cat")
	bob := start(t, cluster, "run", "--shared", "--ttl=1h", "--owner=bob", "job", "--", "sh", "-c", "echo $REDLOCK_TOKEN; cat")
	token := ann.line()
	require.NotEqual(t, token, bob.line())
	for flag, want := range map[string]string{"--json=false": "2 readers", "--json": `"shared":true,"reader_count":2`} {
		assert.Contains(t, start(t, cluster, "watch", flag).line(), want)
	}
	for _, step := range []struct {
		args   string
		status int
		want   string
	}{
		{"run -n job -- true", 193, "held by readers"},
		{"run -s job other -- true", 196, "--shared takes one name"},
		{"run -s --fence job -- true", 196, "with --fence"},
		{"run -s --min-hold=1s job -- true", 196, "with --min-hold"},
		{"run -s --permits=2 job -- true", 196, "with --permits"},
		{"inspect job", 0, `held by 2 readers .*\n.* 2 readers\nreaders:\n  1/1 .* ann\n  1/1 .* bob$`},
		{"inspect --json job", 0, `"shared":true,"reader_count":2,"readers":\[{"owner":"ann","ttl_ms":\d+,"held_on":1}`},
		{"list", 0, "2 readers +job"},
		{"break -y job", 0, "it was held by 2 readers"},
	} {
		status, stdout, stderr := output(t, cluster, strings.Fields(step.args)...)
		assert.Equal(t, step.status, status, step.args)
		assert.Regexp(t, step.want, stdout+stderr)
		assert.NotContains(t, stdout+stderr, token)
	}
	for _, p := range []*process{ann, bob} {
		assert.Equal(t, exitLost, p.status(), "it notices the break by itself")
	}
}
