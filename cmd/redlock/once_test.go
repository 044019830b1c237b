//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestOnlyASkipOfRunOnceEndsWithStatusZero(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 1)
	cluster.Node(0).Set("stuck", "other data", 0)
	cluster.Node(0).Set("hourly", tokenOf("the last run"), time.Minute)
	cluster.Node(0).Set("cached", "other data", time.Hour)
	unfit := filepath.Join(t.TempDir(), "unfit")
	require.NoError(t, os.WriteFile(unfit, []byte("#!/no/such/interpreter\n"), 0o700)) //nolint:gosec // It is executed.
	for _, test := range []struct {
		args   string
		status int
		want   string // in the output, which is empty otherwise
	}{
		{"--once 1h -w 60 job -- " + unfit, 127, "no such file"}, // Another machine can try.
		{"--once 1h -w 60 job -- echo ran", 0, "ran"},
		{"--once 1h -w 60 job -- echo ran", 0, ""},
		{"--once 1h -w 60 -v job -- echo ran", 0, "msg=skipped"},
		{"--once 1h -w 60 -E 75 job -- echo ran", 75, `"job" is held by`},
		{"--once 1h -w 60 hourly -- echo ran", 0, "job skipped for an earlier run"},
		{"--once 1s -E 0 stuck -- echo ran", 194, `cannot acquire "stuck"`},
		{"--once 1h -E 0 cached -- echo ran", 194, "other data"},
		{"--once 1s -E 0 --nodes localhost:1 job -- echo ran", 194, "connection refused"},
		{"--once 0s job -- true", 196, "--once 0s: less than 1s"},
		{"--once 1m --restart-guard 10s guarded -- echo ran", 0, "ran"},
		{"--once 1h --long-window --restart-guard 10s -w 60 long -- echo ran", 0, "ran"},
		{"--once 1h --long-window --restart-guard 10s -w 60 long -- echo ran", 0, ""},
		{"--long-window job -- true", 196, "needs --once"},
		{"--once 1m a b -- true", 196, "one name"},
		{"--once 1m -n job -- true", 196, "--try"},
		{"--once 1m -s job -- true", 196, "--shared"},
		{"--once 1m --permits 2 job -- true", 196, "--permits"},
		{"--once 1m --min-hold 1m job -- true", 196, "--min-hold"},
		{"--once 1m --outage-tolerance 1m job -- true", 196, "--wait instead"},
	} {
		status, stdout, stderr := output(t, cluster, strings.Fields("run "+test.args)...)
		assert.Equal(t, test.status, status, "%s: %s", test.args, stderr)
		assert.Contains(t, stdout+stderr, test.want, test.args)
		assert.Equal(t, test.want == "", stdout+stderr == "", test.args)
		assert.Equal(t, test.want == "ran", stdout != "", test.args)
	}
}
