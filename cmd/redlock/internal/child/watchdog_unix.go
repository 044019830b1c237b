//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
)

// watchdogScript reads the id of a process group, and then waits for a line that dismisses it. If its
// input ends instead, this process has died, because nobody else has the other end of the pipe. The
// script ignores the signals that a supervisor sends to every process before it resorts to SIGKILL.
const watchdogScript = `trap '' HUP INT QUIT TERM; read -r group && [ "$group" ] && { read -r dismissed || kill -KILL "-$group"; }`

// A watchdog is a shell that kills the command's process group if this process dies, as by SIGKILL.
// Nobody renews the lock after that, so the job must not go on. A nil watchdog does nothing.
type watchdog struct {
	shell *exec.Cmd
	input io.WriteCloser
}

// startWatchdog returns nil if the shell cannot be started. The command runs all the same, because
// minimal container images have no shell.
func startWatchdog() *watchdog {
	shell := exec.Command("/bin/sh", "-c", watchdogScript)
	shell.Env = []string{} // The environment may have passwords, and settings that change a shell.
	// In a session of its own, the shell survives a SIGKILL to our process group.
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := shell.StdinPipe()
	if err != nil || shell.Start() != nil {
		return nil
	}
	return &watchdog{shell: shell, input: input}
}

// guard tells the watchdog which process group to kill.
func (w *watchdog) guard(group int) {
	if w != nil {
		_, _ = fmt.Fprintln(w.input, group) // A write fails only if somebody has killed the shell.
	}
}

// dismiss ends the watchdog without harm to the group, and waits for it.
func (w *watchdog) dismiss() {
	if w != nil {
		_, _ = fmt.Fprintln(w.input)
		_ = w.shell.Wait() // If somebody has killed the shell, it has been reaped already.
	}
}
