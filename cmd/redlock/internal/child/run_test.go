//go:build unix

package child_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/child"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// Of package os/signal: it stays once signals have been asked for.
		goleak.IgnoreTopFunction("os/signal.signal_recv"), goleak.IgnoreTopFunction("os/signal.loop"))
}

// output ends the context of a script that says "ready".
type output struct {
	text   bytes.Buffer
	cancel func()
}

func (o *output) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("ready")) {
		o.cancel()
	}
	return o.text.Write(p)
}

// run runs a shell script. Its tests must not be parallel: signals are for the
// whole process.
func run(ctx context.Context, t *testing.T, script string, timeLeft time.Duration) (child.Result, string) {
	t.Helper()
	signals, err := child.Listen()
	require.NoError(t, err)
	defer signals.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out := &output{cancel: cancel}
	started := filepath.Join(t.TempDir(), "started")
	cmd := exec.Command("sh", "-c", `: >"$0"; `+script, started)
	cmd.Stdout = out
	grace := time.Minute // this machine may be busy
	if strings.HasPrefix(script, "trap '' TERM") {
		grace = time.Second
	}
	result, err := child.Run(ctx, cmd, child.Options{
		Grace:   grace,
		Signals: signals,
		// Every command gets to start.
		TimeLeft: func() time.Duration {
			if _, err := os.Stat(started); err != nil {
				return plenty
			}
			return timeLeft
		},
		Trouble: func(err error) { t.Error(err) },
	})
	require.NoError(t, err)
	return result, out.text.String()
}

const plenty = time.Hour

func TestTheResultIsWhatAShellWouldSay(t *testing.T) {
	for script, want := range map[string]int{
		"exit 0": 0, "exit 3": 3, "exit 255": 255, "kill -TERM $$": 143, "kill -KILL $$": 137,
	} {
		result, _ := run(t.Context(), t, script, plenty)
		assert.Equal(t, child.Result{Status: want}, result, script)
	}
}

func TestWhoDoesNotEndWhenTheContextDoesIsKilledAfterTheGracePeriod(t *testing.T) {
	for script, want := range map[string]child.Result{
		"trap 'exit 4' TERM; echo ready; while :; do sleep 0.1; done": {Status: 4, Stopped: true},
		"echo ready; exec sleep 1000":                                 {Status: 128 + 15, Stopped: true},
		"trap '' TERM; echo ready; while :; do sleep 0.1; done":       {Status: 128 + 9, Stopped: true},
	} {
		result, _ := run(t.Context(), t, script, plenty)
		assert.Equal(t, want, result, script)
	}
}

// The command stops itself, and SIGCONT is passed on to it, or not.
func TestAStoppedCommandIsContinuedOnlyIfItMayGoOn(t *testing.T) {
	for _, test := range []struct {
		timeLeft time.Duration
		want     string
		limit    time.Duration
	}{{plenty, "went on\n", time.Minute}, {0, "", 2 * time.Second}} {
		ctx, cancel := context.WithTimeout(t.Context(), test.limit)
		again := time.NewTicker(time.Millisecond) // Some then come just as the time runs out.
		done := make(chan struct{})
		go func() {
			defer close(done)
			for ctx.Err() == nil {
				select {
				case <-again.C:
					_ = syscall.Kill(os.Getpid(), syscall.SIGCONT)
				case <-ctx.Done():
				}
			}
		}()
		_, out := run(ctx, t, "kill -STOP $$; echo went on", test.timeLeft)
		cancel()
		<-done
		again.Stop()
		assert.Equal(t, test.want, out)
	}
}

func TestACommandThatCannotBeStartedIsAnError(t *testing.T) {
	signals, err := child.Listen()
	require.NoError(t, err)
	defer signals.Close()
	_, err = child.Run(t.Context(), exec.Command("./no-such-command"), child.Options{
		Signals: signals, TimeLeft: func() time.Duration { return plenty },
	})
	require.ErrorIs(t, err, os.ErrNotExist)
}
