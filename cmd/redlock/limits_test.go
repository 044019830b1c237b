//go:build unix

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAFileMayBeNoLargerThanItsLimit(t *testing.T) {
	node, path := redlocktest.Start(t, 1).Node(0), filepath.Join(t.TempDir(), "file")
	for flags, limit := range map[string]int{
		"--password-file": 1 << 20, "--tls-ca": 8 << 20, "--tls-cert": 8 << 20, "--tls-cert /dev/null --tls-key": 8 << 20,
	} {
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		require.NoError(t, os.Truncate(path, int64(limit)+1))
		args := strings.Fields(flags)
		status, _, errs := program(t.Context(), nil, append(args, path, "--nodes", node.Addr(), "run", "job", "--", "true")...)
		assert.Equal(t, exitRunUsage, status, flags)
		assert.Contains(t, errs, args[len(args)-1]+": the file is larger than")
	}
}

func TestBreakReadsOnlyTheBeginningOfALongAnswer(t *testing.T) {
	cluster := redlocktest.Start(t, 1)
	hold(t, cluster, "job", "ann")
	stdin := bytes.NewReader(make([]byte, 1<<20))
	var out buffer
	end := run(t.Context(), []string{"redlock", "--nodes", cluster.Addrs()[0], "--node-timeout", "1m", "break", "job"}, stdin, &out, &out)
	assert.Equal(t, exitUsage, end.status, out.String())
	assert.Equal(t, 1<<20-maxAnswer, stdin.Len())
}

func TestLongInputGetsAShortRefusal(t *testing.T) {
	env := []string{"REDLOCK_NODES=" + redlocktest.Start(t, 1).Node(0).Addr()}
	for line, want := range map[string]string{
		"LONG":                        "unknown command",
		"list --LONG":                 "not defined",
		"inspect job LONG":            "unexpected argument",
		"run --ttl LONG job -- true":  "--ttl: want a duration",
		"run job -- LONG":             "not found",
		"--user LONG list":            "--user: longer than 1024 bytes",
		"--tls-server-name LONG list": "--tls-server-name: longer than 1024 bytes",
	} {
		for _, long := range []string{strings.Repeat("a", 10_000), strings.Repeat("é ", 10_000)} {
			args := strings.Fields(line)
			for i := range args {
				args[i] = strings.Replace(args[i], "LONG", long, 1)
			}
			for _, format := range []string{"--json=false", "--json"} {
				status, _, errs := program(t.Context(), env, slices.Insert(slices.Clone(args), 0, format)...)
				limit := 1000
				if status == exitNotFound && strings.Contains(long, " ") {
					limit = 4200
				}
				require.Less(t, len(errs), limit, line)
				assert.Contains(t, errs, want, line)
			}
		}
	}
}
