package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestTheCommandDoesNotOutliveTheOneThatHoldsItsLock(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	// Without redlock nobody would end the group, so there is nobody else in it.
	p := start(t, cluster, "run", "job", "--", "sh", "-c", `echo ready; trap '' TERM HUP; exec sleep 1000`)
	p.line()
	p.signal(syscall.SIGKILL)
	assert.Empty(t, p.rest())
}

func TestTheLockIsHeldUntilASignalHasEndedThoseWhoLeftTheGroup(t *testing.T) {
	t.Parallel()
	// After the signal, the step works until it can read a line.
	const step = `sh -c 'trap "trap \"\" TERM; echo told; read line <&3; exit" TERM ABRT SEGV; echo ready; for i in $(seq 600); do sleep 0.1; done'`
	for leave, signal := range map[string]syscall.Signal{
		"timeout 60": syscall.SIGTERM, "setsid": syscall.SIGABRT, "setsid --fork": syscall.SIGSEGV,
	} {
		t.Run(leave, func(t *testing.T) {
			cluster := redlocktest.Start(t, 3)
			p := start(t, cluster, "run", "job", "--", "sh", "-c", "ulimit -c 0; exec 3<&0; "+leave+" "+step+"; read line")
			p.line()
			p.signal(signal)
			require.Equal(t, "told", p.line())
			time.Sleep(200 * time.Millisecond) // for a release, which would be wrong
			require.NotEmpty(t, cluster.Holders("job"))
			require.NoError(t, p.stdin.Close())
			assert.Equal(t, 128+int(signal), p.status())
			requireFree(t, cluster)
		})
	}
}

func TestALostLockKillsTheDaemonsOfTheCommandButNoInheritedChild(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	cmd := commandLine(t, cluster, "run", "--ttl", "10s", "--grace", "100ms", "job", "--", "sh", "-c",
		`setsid --fork sh -c 'trap "" TERM; echo $$; exec sleep 60'; exec sleep 60`)
	cmd.Path = "/bin/sh"
	cmd.Args = append([]string{"sh", "-c", `exec 3<&0; (read line <&3; echo spared) 2>&- & exec "$@"`, "sh"}, cmd.Args...)
	p := startCommand(t, cmd)
	daemon := p.line()
	token(t, cluster, "job")
	for i := range cluster.Len() {
		cluster.Node(i).Delete("job")
	}
	assert.Equal(t, exitLost, p.status())
	assert.NoDirExists(t, "/proc/"+daemon)
	assert.Equal(t, []string{"spared"}, p.rest())
}

// sudo runs its program as another user, whom redlock can neither signal nor end.
func TestAProcessOfAnotherUserIsWaitedForOrReported(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("only root can start processes of two users")
	}
	cluster := redlocktest.Start(t, 3)
	cmd := commandLine(t, cluster, "run", "--ttl", "10s", "--grace", "1s", "job", "--", "sh", "-c", "echo $$; read line")
	cmd.Dir = t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(cmd.Dir), 0o755))
	self, err := os.ReadFile(cmd.Path)
	require.NoError(t, err)
	cmd.Path = filepath.Join(cmd.Dir, "redlock")
	require.NoError(t, os.WriteFile(cmd.Path, self, 0o755))
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	p := startCommand(t, cmd)
	group, err := strconv.Atoi(p.line())
	require.NoError(t, err)

	others := exec.Command("cat") // ends with its input
	others.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	input, err := others.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, others.Start())
	p.signal(syscall.SIGTERM)
	select {
	case <-p.ended:
		assert.Fail(t, "it has released the lock")
	case <-time.After(500 * time.Millisecond):
		token(t, cluster, "job")
	}
	for i := range cluster.Len() {
		cluster.Node(i).Delete("job")
	}
	assert.Equal(t, 195, p.status(), "it cannot end the other process")
	assert.Regexp(t, `level=ERROR msg="the command cannot be signalled" names=\[job\] lock_held=false reason="kill with killed: operation not permitted"\n`, p.stderr.String())
	require.NoError(t, input.Close())
	require.NoError(t, others.Wait())
}

func TestCtrlZStopsTheWaitForALock(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	for i := range cluster.Len() {
		cluster.Node(i).Set("job", "another's", time.Hour)
	}
	screen, p := onTerminal(t, cluster, jobControl(time.Minute, "echo ran"))
	require.Eventually(t, func() bool { return cluster.Node(0).Commands() > 0 }, eventually, time.Millisecond)
	screen.send(ctrlZ)
	screen.await("stopped with 148", 1) // 128 + SIGTSTP
	for i := range cluster.Len() {
		cluster.Node(i).Delete("job")
	}
	screen.send("continue\n")
	screen.await("ended with 0", 1)
	assert.Contains(t, screen.shown.String(), "ran\r\n", "which was not stopped at its start")
	assert.Equal(t, 0, p.status())
}

const (
	ctrlC = "\x03"
	ctrlZ = "\x1a"
)

func TestCtrlCReachesTheCommandOnceWhoeverHasTheTerminal(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	for name, first := range map[string]string{
		"in the background":                       "",
		"in the foreground, as it has read there": "read line; echo got $line;",
	} {
		t.Run(name, func(t *testing.T) {
			screen, p := onTerminal(t, cluster, `"$R" run job -- sh -c '`+first+`trap "echo told" INT; echo ready; while :; do sleep 0.1; done'`)
			if first != "" {
				screen.send("something\n")
				screen.await("got something", 1)
			}
			screen.await("ready", 1)
			for i := 1; i <= 3; i++ {
				screen.send(ctrlC)
				screen.await("told", i)
			}
			time.Sleep(300 * time.Millisecond) // for more of them, which would be wrong
			assert.Equal(t, 3, strings.Count(screen.shown.String(), "told"), screen.shown.String())
			require.NoError(t, syscall.Kill(p.cmd.Process.Pid, syscall.SIGTERM))
			assert.Equal(t, 128+15, p.status())
			requireFree(t, cluster)
		})
	}
}

// jobControl is a shell that says when the command was stopped, and continues
// it when a line is typed.
func jobControl(ttl time.Duration, command string) string {
	return `set -m
"$R" run --ttl ` + ttl.String() + ` --grace 1s job -- sh -c '` + command + `'
echo "stopped with $?"; read line; fg >/dev/null; echo "ended with $?"`
}

// suspend types Ctrl-Z until the shell of jobControl says that the command was
// stopped. One that is typed while the command is about to get the terminal can
// be lost, as under every shell: continuing a process discards it.
func (s *terminal) suspend() {
	s.t.Helper()
	const stopped = "stopped with 149" // 128 + SIGTTIN
	require.Eventually(s.t, func() bool {
		if strings.Contains(s.shown.String(), stopped) {
			return true
		}
		_, _ = s.file.WriteString(ctrlZ)
		return false
	}, eventually, 200*time.Millisecond, "%q in:\n%s", stopped, &printed{s})
}

func TestCtrlZStopsTheCommandAndGivesTheTerminalBack(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	for name, first := range map[string]string{
		"in the background":                       "",
		"in the foreground, as it has read there": "read line; echo got $line;",
	} {
		t.Run(name, func(t *testing.T) {
			screen, p := onTerminal(t, cluster, jobControl(time.Minute, first+`echo ready; read line; echo and $line; exit 4`))
			if first != "" {
				screen.send("something\n")
				screen.await("got something", 1)
			}
			screen.await("ready", 1)
			screen.suspend()
			screen.send("continue\n")
			screen.send("more\n")
			screen.await("and more", 1)
			screen.await("ended with 4", 1)
			assert.Equal(t, 0, p.status())
			requireFree(t, cluster)
		})
	}
}

// Without job control nobody would continue redlock, so the system does not stop it.
func TestACommandThatStopsIsContinuedIfTheShellHasNoJobControl(t *testing.T) {
	t.Parallel()
	_, p := onTerminal(t, redlocktest.Start(t, 1), `"$R" run job -- sh -c 'kill -TSTP $$; exit 4'`)
	assert.Equal(t, 4, p.status())
}

// A SIGCONT can meet the command's first read of the terminal, which then stops the command
// twice. Only one of these stops is still true when redlock lends the terminal.
func TestACommandThatIsContinuedWhileItAsksForTheTerminalIsNotSuspended(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 1)
	const continues = `(trap "" TTIN; for i in $(seq 2000); do kill -CONT $PPID; done) & sleep 0.002;`
	for range 20 {
		screen, p := onTerminal(t, cluster, `set -m; "$R" run job -- sh -c '`+continues+` read line; wait; exit 4'; exit $?`)
		screen.send("something\n")
		require.Equal(t, 4, p.status(), screen.shown.String())
	}
}

func TestACommandThatWasStoppedForTooLongIsNotContinued(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	const ttl = 8 * time.Second
	screen, p := onTerminal(t, cluster, jobControl(ttl, `echo ready; read line; echo "went" "on"`))
	screen.await("ready", 1)
	screen.suspend()
	requireFree(t, cluster)
	screen.send("continue\nmore\n")
	screen.await("ended with 195", 1)
	assert.Equal(t, 0, p.status())
	assert.NotContains(t, screen.shown.String(), "went on")
	assert.Contains(t, screen.shown.String(), "renewed in time, so the lock is lost")
}
