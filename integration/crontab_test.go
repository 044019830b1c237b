//go:build linux

package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

func TestDebiansCronAcceptsTheCrontabsOfTheManual(t *testing.T) {
	t.Parallel()
	checkSyntax := func(crontab string) error {
		file := filepath.Join(t.TempDir(), "crontab")
		require.NoError(t, os.WriteFile(file, []byte(crontab), 0o600))
		return exec.CommandContext(t.Context(), "crontab", "-n", file).Run() // This installs nothing.
	}

	// In other implementations, -n means something else.
	usage, _ := exec.CommandContext(t.Context(), "crontab", "-h").CombinedOutput()
	if !regexp.MustCompile(`-n\s+\(dry run`).Match(usage) {
		servers.SkipUnlessStrict(t, "Debian's cron is not here")
	}

	for _, crontab := range []manual.Snippet{manual.UsualCrontab, manual.GuardedCrontab, manual.CrontabOfAMove} {
		require.NoError(t, checkSyntax(crontab.Text(t)), crontab.Text(t))
	}
	assert.Error(t, checkSyntax(strings.ReplaceAll(manual.CrontabOfAMove.Text(t), `""`, "")), "the manual says that the quotes are needed")
}

func TestTheCrontabOfAMoveExcludesTheOldJobAndThatOfTheSecondDeployment(t *testing.T) {
	t.Parallel()
	f, _, previous := newMovingFleet(t)
	started := time.Now()
	f.awaitMove()
	f.order(previous, "CONFIG SET requirepass OLD")
	previous.UsePassword("OLD")
	f.write("redlock.password", "PASSWORD\n")
	f.write("redlock.previous-password", "OLD\n")

	path, err := command()
	require.NoError(t, err)
	moving := strings.NewReplacer("/usr/local/bin/nightly", "echo ran", "/usr/local/bin", filepath.Dir(path), "/etc", f.dir).
		Replace(f.snippet(manual.CrontabOfAMove))
	moved := regexp.MustCompile(`REDLOCK_PREVIOUS_.*\n`).ReplaceAllString(moving, "")
	oldJob := func(arguments string) string {
		out, err := f.shell("redis-cli --no-auth-warning -u redis://default:OLD@" + previous.Addr() + "/3 " + arguments)
		require.NoError(t, err, out)
		return strings.TrimSpace(out)
	}

	t.Log("the old job comes first")
	require.Equal(t, "OK", oldJob("SET job:nightly old NX EX 600"))
	assert.Regexp(t, "^redlock: other data or another library's lock has this name.*rename the job only if the key is other data.*\n$", runAsCron(t, moving, 194))
	oldJob("DEL job:nightly")

	t.Log("the crontab comes first")
	outgrow(crontabWindow - time.Since(started))
	assert.Equal(t, "ran\n", runAsCron(t, moving, 0))
	assert.Empty(t, oldJob("SET job:nightly old NX EX 600"))
	assert.Empty(t, runAsCron(t, moved, 0))
}

// crontabWindow is that of the manual's crontabs.
const crontabWindow = 50 * time.Second

// runAsCron runs the job of a crontab at once, requires a status, and returns what cron would mail.
func runAsCron(t *testing.T, crontab string, status int) string {
	t.Helper()
	variables, line, found := strings.Cut(crontab, "0 3 * * *")
	require.True(t, found, "the crontab has another schedule")

	shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", line)
	shell.Env = strings.Fields(strings.ReplaceAll(variables, `"`, ""))
	shell.Env = append(shell.Env, "REDLOCK_NODE_TIMEOUT=3s") // The machine may be busy.
	out, err := shell.CombinedOutput()
	require.Equal(t, status, shell.ProcessState.ExitCode(), "%v: %s", err, out)
	return string(out)
}
