//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
)

// Run starts cmd and returns when it has ended. The command gets a process group of its own, unless
// it can share ours on a terminal. Then "the group" below means the command's descendants in our own group.
//
// When ctx ends first, the whole group gets SIGTERM, and what is left of it
// after the grace period SIGKILL; Run returns when all of it has ended. If the
// command ends by itself, what it has left in the background is left alone. If a signal has ended it, or it ends
// within a minute of one that was passed on, Run also waits for the rest of the group, or for a second signal, more than a
// second after the first. A shell ends at once, while what it has started may still finish its work.
//
// On Linux, descendants outside the group are stopped and awaited with it. They get SIGTERM at once.
// Another signal that may end the job reaches them when the group has ended, because the command
// may take it for something else, such as a request to reload.
//
// If this process is killed before Run returns, a [watchdog] or a [monitor] kills the group.
//
// As with a shell, a script needs no first line with its interpreter.
//
// It returns an error if the command could not be started.
func Run(ctx context.Context, cmd *exec.Cmd, o Options) (Result, error) {
	// The kernel takes the end of the thread that has started the command for
	// the end of the parent; see dieWithParent.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	adoptOrphans()
	j := &job{Options: o, tty: openTerminal()}
	if j.tty != nil {
		defer j.tty.close()
		j.sharing = startSharing()
		o.Signals.collectStops(stopping...)
	} else {
		o.Signals.collectStops(syscall.SIGTSTP)
	}
	cmd.SysProcAttr = new(syscall.SysProcAttr)
	var dog *watchdog
	if j.sharing != nil {
		defer j.sharing.end()
		j.family = j.sharing.family
	} else {
		dog = startWatchdog() // It starts first, so that it is no member of the family.
		defer dog.dismiss()
		j.family = newFamily(os.Getpid(), noGroup)
		cmd.SysProcAttr.Setpgid = true
		if j.tty.isWith(syscall.Getpgrp()) {
			cmd.SysProcAttr.Foreground = true
			cmd.SysProcAttr.Ctty = j.tty.fd
		}
	}
	defer j.reclaimTerminal()
	o.Signals.collect(others)
	o.Signals.collect(crashing)
	changed := make(chan os.Signal, 1)
	signal.Notify(changed, syscall.SIGCHLD)
	defer signal.Stop(changed)
	if o.TimeLeft() <= 0 { // Until now, Ctrl-Z has stopped this process.
		return Result{Stopped: true}, nil
	}
	dieWithParent(cmd.SysProcAttr)
	cmd, err := start(cmd)
	if err != nil {
		return Result{}, err
	}
	j.leader = cmd.Process.Pid
	dog.guard(j.leader)
	j.forgetSignals() // One that came before the command must be passed on.
	j.tellMonitor(false)
	j.attend(ctx, changed)
	_ = cmd.Wait() // The command has been reaped, so this only waits for its output.
	return j.result, nil
}

// reclaimTerminal takes the terminal back from a command that has ended, or the caller could not read it.
func (j *job) reclaimTerminal() {
	if j.tty == nil {
		return
	}
	// From the background, this and any later message would cause SIGTTOU, which no longer stops us.
	signal.Ignore(syscall.SIGTTOU)
	if j.leader != 0 {
		j.tty.handOver(j.leader, syscall.Getpgrp())
	}
}

// start returns the command that has started: cmd, or a shell that runs its file.
func start(cmd *exec.Cmd) (*exec.Cmd, error) {
	err := cmd.Start()
	if errors.Is(err, syscall.ENOEXEC) && isText(cmd.Path) {
		script := cmd
		cmd = exec.Command("/bin/sh", append([]string{script.Path}, script.Args[1:]...)...)
		cmd.Env, cmd.Dir, cmd.SysProcAttr = script.Env, script.Dir, script.SysProcAttr
		cmd.Stdin, cmd.Stdout, cmd.Stderr = script.Stdin, script.Stdout, script.Stderr
		err = cmd.Start()
	}
	return cmd, err
}

// isText tells a script from a program for other machines.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	beginning := make([]byte, 128)
	n, _ := f.Read(beginning)
	return !slices.Contains(beginning[:n], 0)
}
