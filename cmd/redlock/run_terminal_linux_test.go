package main

import (
	"os"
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

func TestCtrlZStopsTheWaitForALock(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 3)
	for i := range cluster.Len() {
		cluster.Node(i).Set("job", "another's", time.Hour)
	}
	screen, p := onTerminal(t, cluster, jobControl("", "echo ran"))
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

// nested is a run within a run, which goes before "job".
const nested = `outer -- env ` + asCommand + `=1 "$R" run `

// onceAttended makes a shell command wait until redlock has finished starting it. Before that, redlock
// cannot tell whether a Ctrl-C or Ctrl-Z came in time for the command, and sends it again. The command
// signals its parent, the keeper, and redlock passes that signal back only after the start.
const onceAttended = `trap attended=1 USR1; kill -USR1 $PPID; until [ $attended ]; do sleep 0.01; done; `

func TestTheCommandHasTheTerminalFromItsStart(t *testing.T) {
	t.Parallel()
	cluster := redlocktest.Start(t, 1)
	const run = `"$R" run job -- sh -c 'set -- $(cat /proc/$$/stat); echo "in front: $(($5 == $8))"'`
	for _, line := range []string{run, "set -m; " + run + "; :", "set -m; : | " + run + " | cat"} {
		screen, p := onTerminal(t, cluster, line)
		screen.await("in front: 1", 1)
		assert.Equal(t, exitOK, p.status())
	}
}

func TestOnATerminalEachSignalReachesTheCommandOnce(t *testing.T) {
	t.Parallel()
	const job = ` sh -c 'trap "echo told" INT; trap "echo caught up" USR1; echo ready; while :; do sleep 0.1; done'`
	for name, test := range map[string]struct {
		run   string
		typed bool
	}{
		"Ctrl-C":                         {"job --", true},
		"Ctrl-C, nested":                 {nested + "job --", true},
		"Ctrl-C, in a group of its own":  {"job -- setsid", true},
		"kill of redlock alone":          {"job --", false},
		"kill of an outer redlock alone": {nested + "job --", false},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := redlocktest.Start(t, 1)
			screen, p := onTerminal(t, cluster, `"$R" run `+test.run+job)
			screen.await("ready", 1)
			// The job hears Ctrl-C before redlock does, so only a signal that redlock passes on shows how far it is.
			catchUp := func(times int) {
				p.signal(syscall.SIGUSR1)
				screen.await("caught up", times)
			}
			catchUp(1)
			for i := 1; i <= 3; i++ {
				if test.typed && i < 3 { // The last one must not be taken for a copy of those before.
					screen.send(ctrlC)
				} else {
					p.signal(syscall.SIGINT)
				}
				screen.await("told", i)
				catchUp(i + 1)
			}
			assert.Equal(t, 3, strings.Count(screen.shown.String(), "told"), screen.shown.String())
			p.signal(syscall.SIGTERM)
			assert.Equal(t, 128+15, p.status())
			requireFree(t, cluster)
		})
	}
}

// jobControl is a shell that says when redlock run was stopped, and continues it when a line is typed.
func jobControl(args, command string) string {
	return `set -m
"$R" run ` + args + ` job -- sh -c '` + command + `'
echo "stopped with $?"; read line; fg >/dev/null; echo "ended with $?"`
}

// suspend types Ctrl-Z, and waits for the shell of jobControl.
func (s *terminal) suspend() {
	s.t.Helper()
	s.send(ctrlZ)
	s.await("stopped with 147", 1) // 128 + SIGSTOP
}

func TestCtrlZStopsTheCommandAndGivesTheTerminalBack(t *testing.T) {
	t.Parallel()
	// The step ignores an interrupted read. It stops itself late, as a program that restores the terminal does.
	const reads = `echo ready; until read line; do :; done; echo and $line; exit 4`
	for name, test := range map[string]struct{ args, job string }{
		"plain":                   {"", reads},
		"nested":                  {nested, reads},
		"it stops itself, as top": {"", `trap "kill -STOP $$" TSTP; ` + reads},
		"its child stops itself":  {"", `(trap "trap - TSTP; sleep 0.02; kill -TSTP 0" TSTP; ` + reads + `); exit $?`},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := redlocktest.Start(t, 1)
			screen, p := onTerminal(t, cluster, jobControl(test.args, onceAttended+test.job))
			screen.await("ready", 1)
			screen.suspend()
			screen.send("continue\nmore\n")
			screen.await("and more", 1)
			screen.await("ended with 4", 1)
			assert.Equal(t, 0, p.status())
			requireFree(t, cluster)
		})
	}
}

// A Ctrl-Z right after fg discards the SIGCONT that redlock has not read, and a second SIGCONT would cancel the Ctrl-Z.
//
// The command first waits for a signal that redlock passes back. During a slow start, redlock continues a
// stopped command and then stops it again, which would merge the first two rounds.
func TestCtrlZRightAfterFgIsNotLost(t *testing.T) {
	t.Parallel()
	const rounds = 20
	screen, p := onTerminal(t, redlocktest.Start(t, 1), `set -m
"$R" run job -- sh -c 'trap attended=yes USR1; kill -USR1 $PPID; until [ "$attended" ]; do sleep 0.05; done
	for i in $(seq 20); do kill -TSTP 0; done; exit 4'
`+strings.Repeat("echo stopped with $?; fg >/dev/null\n", rounds)+"exit $?")
	screen.await("stopped with 147", rounds)
	assert.Equal(t, 4, p.status())
}

// Another run in the group stops it once more, like the first program of this pipeline. That comes while
// redlock waits for its bystander, which is stopped here so that the wait takes a second.
func TestAStopSignalDuringASuspensionDoesNotStopTheJobAgainAfterFg(t *testing.T) {
	t.Parallel()
	screen, p := onTerminal(t, redlocktest.Start(t, 1), `set -m
sh -c 'trap "trap - TSTP; sleep 0.2; kill -TSTP 0; exit" TSTP; echo; while :; do sleep 0.1 & wait; done' |
"$R" run job -- sh -c 'read line; set -- $(cat /proc/$PPID/stat); redlock=$4; set -- $(cat /proc/$$/stat)
	bystander=$(grep -ls "(lock-helper) . $redlock $5 " /proc/[0-9]*/stat | cut -d/ -f3 | grep -vx $PPID)
	kill -STOP $bystander || exit; kill -TSTP $$; sleep 1; exit 4'
echo "stopped with $?"; fg >/dev/null; echo "ended with $?"`)
	screen.await("ended with", 1)
	assert.Contains(t, screen.shown.String(), "ended with 4")
	assert.Equal(t, 0, p.status())
}

// Only redlock gets the signals. Whether it sees its command stop before the report of that is a race,
// so there are several rounds.
func TestAJobThatWasStoppedFromOutsideContinuesAfterALaterSuspension(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "id")
	screen, p := onTerminal(t, redlocktest.Start(t, 1), `set -m
"$R" run job -- sh -c '`+onceAttended+`echo $$ >`+file+`; exec sleep 100' &
redlock=$!; until [ -s `+file+` ]; do sleep 0.01; done; command=$(cat `+file+`)
stopped() { grep -q "(stopped)" /proc/$1/status; }
runs() { for i in $(seq 500); do stopped $1 || return 0; sleep 0.01; done; return 1; }
round() {
	kill -STOP $command; until stopped $command; do sleep 0.01; done; sleep 0.05
	kill -CONT $command
	kill -TSTP $redlock; until stopped $redlock; do sleep 0.01; done
	kill -CONT $redlock; sleep 0.05; runs $command && runs $redlock
}
rounds=0; while [ $rounds -lt 20 ] && round; do rounds=$((rounds + 1)); echo "both continued"; done
kill -KILL -$redlock`)
	screen.await("both continued", 20)
	assert.Equal(t, 0, p.status())
}

func TestRedlockGoesOnIfOnlyItsCommandIsContinued(t *testing.T) {
	t.Parallel()
	cluster, file := redlocktest.Start(t, 1), filepath.Join(t.TempDir(), "id")
	screen, p := onTerminal(t, cluster, `set -m
"$R" run job -- sh -c 'echo $$ >`+file+`; kill -TSTP 0; set -- $(cat /proc/$PPID/stat); while grep -q "(stopped)" /proc/$4/status; do sleep 0.1; done; echo "both" "run"'
kill -CONT $(cat `+file+`); read line`)
	screen.await("both run", 1)
	requireFree(t, cluster)
	screen.send("\n")
	assert.Equal(t, 0, p.status())
}

// Without job control nobody would continue redlock.
func TestACommandThatStopsIsContinuedIfTheShellHasNoJobControl(t *testing.T) {
	t.Parallel()
	_, p := onTerminal(t, redlocktest.Start(t, 1), `"$R" run job -- sh -c 'trap "kill -STOP $$" TSTP; kill -TSTP 0; exit 4'`)
	assert.Equal(t, 4, p.status())
}

func TestTheTerminalDoesNotStopRedlockWhileItsCommandRunsOn(t *testing.T) {
	t.Parallel()
	_, p := onTerminal(t, redlocktest.Start(t, 1), `set -m
"$R" run job -- sh -c 'trap "" TSTP TTIN TTOU; for s in TSTP TTIN TTOU; do kill -$s 0; sleep 0.1; done; exit 4'; exit $?`)
	assert.Equal(t, 4, p.status())
}

func TestACommandThatWasSuspendedForTooLongIsKilledBeforeItsLockEnds(t *testing.T) {
	t.Parallel()
	const short, long = "--ttl 8s --grace 1s", "--ttl 30s " // The outer lock must outlast the suspension.
	for name, args := range map[string]string{
		"plain": short, "nested": long + nested + short,
		"nested in a shell, which stops first": long + `outer -- sh -c '"$@"; exit $?' sh env ` + asCommand + `=1 "$R" run ` + short,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, file := redlocktest.Start(t, 3), filepath.Join(t.TempDir(), "id")
			screen, p := onTerminal(t, cluster, jobControl(args,
				`(trap "" TERM TSTP; read id rest </proc/self/stat; echo $id >`+file+`; echo ready; exec sleep 60) & wait`))
			screen.await("ready", 1)
			screen.suspend()
			require.True(t, isAlive(t, file))
			require.Eventually(t, func() bool { return len(cluster.Holders("job")) == 0 }, eventually, 10*time.Millisecond)
			assert.False(t, isAlive(t, file), "fg would continue it at once")
			screen.send("continue\n")
			screen.await("ended with 195", 1)
			assert.Equal(t, 0, p.status())
			assert.Contains(t, screen.shown.String(), "renewed in time, so the lock is lost")
		})
	}
}

// nano stops its whole group, and redlock has no time to act.
func TestAJobThatStopsItsGroupForTooLongIsKilled(t *testing.T) {
	t.Parallel()
	cluster, file := redlocktest.Start(t, 1), filepath.Join(t.TempDir(), "id")
	// Under the failover guard, the long node timeout of these tests would make the key linger.
	screen, p := onTerminal(t, cluster, jobControl("--no-guard --ttl 8s", onceAttended+`echo $$ >`+file+`; kill -STOP 0`))
	screen.await("stopped with 147", 1)
	requireFree(t, cluster)
	assert.False(t, isAlive(t, file), "fg would continue it at once")
	screen.send("continue\n")
	screen.await("ended with 195", 1)
	assert.Equal(t, 0, p.status())
}

func TestKillingTheGroupOnATerminalKillsACommandThatHasLeftIt(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "id")
	screen, p := onTerminal(t, redlocktest.Start(t, 1), `set -m
"$R" run job -- sh -c '`+onceAttended+`exec "$@"' sh timeout 60 sh -c 'echo $$ >`+file+`; echo ready; exec sleep 60' &
read line; kill -KILL %1; read line`)
	screen.await("ready", 1)
	screen.send("\n")
	require.Eventually(t, func() bool { return !isAlive(t, file) }, eventually, 10*time.Millisecond)
	screen.send("\n")
	assert.Equal(t, 0, p.status())
}

func TestACommandThatTakesTheTerminalKeepsItOverASuspensionAndGivesItBack(t *testing.T) {
	t.Parallel()
	const shell = `sh -c 'echo $$; exec "$@"' sh "$R" run job -- bash --norc -i -c 'suspend; stty sane; kill -KILL $$'`
	script := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(script, []byte(shell+`; read line; echo "got $line"`), 0o600))
	screen, p := onTerminal(t, redlocktest.Start(t, 1), "set -m; sh "+script+`; echo "stopped"; read line; fg >/dev/null`)
	screen.await("stopped", 1)
	redlock, err := strconv.Atoi(strings.Fields(screen.shown.String())[0])
	require.NoError(t, err)
	awaitStop(t, redlock) // The script stops before redlock does.
	screen.send("continue\nmore\n")
	screen.await("got more", 1)
	assert.Equal(t, 0, p.status())
}

func TestOnATerminalACommandRunsForLongerThanItsTTL(t *testing.T) {
	t.Parallel()
	_, p := onTerminal(t, redlocktest.Start(t, 1), `"$R" run --ttl 6s job -- sleep 7`)
	assert.Equal(t, exitOK, p.status())
}

// isAlive reports whether the process whose id is in a file exists, and is no zombie.
func isAlive(t *testing.T, file string) bool {
	t.Helper()
	id, err := os.ReadFile(file)
	require.NoError(t, err)
	stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(id)) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

func TestOnATerminalTheJobIsKilledAndNobodyElseInItsGroup(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ outer, cause, status string }{
		"lost lock":               {"", "lost", "195"},
		"SIGKILL":                 {"", "SIGKILL", "137"},
		"SIGKILL in an outer run": {`"$R" run --close outer -- env ` + asCommand + `=1`, "SIGKILL", "137"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, dir := redlocktest.Start(t, 1), t.TempDir()
			// The job and its caller each leave an orphan just before the end.
			require.NoError(t, os.WriteFile(filepath.Join(dir, "script"), []byte(`
"$R" run --grace 100ms --ttl 10s job -- sh -c 'trap "" TERM; sleep 60 & echo $! >child; (env -i sleep 60 & echo $! >orphan); echo ready; wait' &
read line; (sleep 60 & echo $! >neighbour); [ "$line" = SIGKILL ] && kill -KILL $!; wait $!; echo "ended with $?"; read line`), 0o600))
			screen, p := onTerminal(t, cluster, "cd "+dir+"; "+test.outer+" bash script")
			screen.await("ready", 1)
			screen.send(test.cause + "\n")
			if test.cause == "lost" {
				require.Eventually(t, func() bool { return fileExists(filepath.Join(dir, "neighbour")) }, eventually, 10*time.Millisecond)
				cluster.Node(0).Delete("job")
			}
			screen.await("ended with "+test.status, 1)
			require.Eventually(t, func() bool {
				return !isAlive(t, filepath.Join(dir, "child")) && !isAlive(t, filepath.Join(dir, "orphan"))
			}, eventually, 10*time.Millisecond)
			assert.True(t, isAlive(t, filepath.Join(dir, "neighbour")))
			screen.send("\n")
			assert.Equal(t, 0, p.status())
		})
	}
}

func fileExists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
