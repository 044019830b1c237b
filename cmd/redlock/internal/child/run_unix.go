//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// Run starts cmd in a process group of its own and returns when it has ended.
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
// If this process is killed before Run returns, a watchdog kills the group.
//
// As with a shell, a script needs no first line with its interpreter.
//
// It returns an error if the command could not be started.
func Run(ctx context.Context, cmd *exec.Cmd, o Options) (Result, error) {
	// The kernel takes the end of the thread that has started the command for
	// the end of the parent; see dieWithParent.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	dieWithParent(cmd.SysProcAttr)
	adoptOrphans()
	o.Signals.collect(others)
	o.Signals.collect(crashing)
	watchdog := startWatchdog() // It starts first, so that it is no member of the family.
	defer watchdog.dismiss()
	family := newFamily()
	changed := make(chan os.Signal, 1)
	signal.Notify(changed, syscall.SIGCHLD)
	defer signal.Stop(changed)
	err := cmd.Start()
	if errors.Is(err, syscall.ENOEXEC) && isText(cmd.Path) {
		script := cmd
		cmd = exec.Command("/bin/sh", append([]string{script.Path}, script.Args[1:]...)...)
		cmd.Env, cmd.Dir, cmd.SysProcAttr = script.Env, script.Dir, script.SysProcAttr
		cmd.Stdin, cmd.Stdout, cmd.Stderr = script.Stdin, script.Stdout, script.Stderr
		err = cmd.Start()
	}
	if err != nil {
		return Result{}, err
	}
	watchdog.guard(cmd.Process.Pid)
	j := &job{Options: o, group: cmd.Process.Pid, family: family}
	j.tty = openTerminal()
	defer j.tty.close(j.group)
	result := j.attend(ctx, changed)
	j.reap()       // A SIGCHLD may still be pending.
	_ = cmd.Wait() // The command has been reaped, so this only waits for its output.
	return result, nil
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

// job is a process group and what it is owed.
type job struct {
	Options
	group  int // the id of the process group, and of its leader
	tty    *terminal
	family family
	owed   syscall.Signal // for those outside the group, when it has ended; 0 for none

	notSuspended <-chan time.Time // fires if no SIGCONT follows suspend
}

const (
	// poll is how often to look whether what the command has started is gone.
	poll = 50 * time.Millisecond
	// reaping is how long zombies may stay in the group. Except on Linux, process 1 reaps those
	// without a parent.
	reaping = time.Second
	// shortly is how soon a command ends that does so because of a signal.
	shortly = time.Minute
	// together is how soon the signals follow that a lost terminal sends.
	together = time.Second
)

// attend waits for the end of the job. changed receives SIGCHLD.
//
// One goroutine both reads the command's status and signals it. Otherwise it could act on a stop
// that its own SIGCONT has already ended, and suspend a job that is running.
func (j *job) attend(ctx context.Context, changed <-chan os.Signal) Result {
	var (
		result Result
		ended  bool      // the command; there may be more in the group
		asked  time.Time // to end, by a signal
		lost   = ctx.Done()
		kill   <-chan time.Time
		gone   <-chan time.Time
		giveUp <-chan time.Time
	)
	for {
		select {
		case <-changed:
			now, ok := j.reap()
			switch {
			case !ok || ended:
				continue
			case now.Exited():
				result.Status = now.ExitStatus()
			case now.Signaled():
				result.Status = 128 + int(now.Signal())
				if now.Signal() == syscall.SIGINT && result.Interrupt == NotInterrupted && j.tty.isWith(j.group) {
					result.Interrupt = InterruptedAlone
				}
			default: // now.Stopped() is false on some systems
				j.paused(syscall.Signal(now >> 8 & 0xff))
				continue
			}
			ended = true
			if !result.Stopped && !now.Signaled() && time.Since(asked) > shortly {
				return result
			}
			j.tty.takeBack(j.group)
			gone = time.After(0)
		case s := <-j.Signals.c:
			if s == syscall.SIGINT && result.Interrupt == NotInterrupted {
				result.Interrupt = Interrupted
			}
			enough := false
			if slices.Contains(ending, s) || slices.Contains(crashing, s) {
				enough = ended && !asked.IsZero() && time.Since(asked) > together
				if !ended || asked.IsZero() {
					asked = time.Now()
				}
			}
			j.pass(s.(syscall.Signal))
			if enough && !result.Stopped {
				j.passOwed()
				return result
			}
		case <-j.notSuspended:
			j.resume()
		case <-lost:
			lost = nil
			result.Stopped = true
			j.send(syscall.SIGTERM)
			j.send(syscall.SIGCONT) // who is stopped does not hear the other
			kill = time.After(j.Grace)
		case <-kill:
			j.send(syscall.SIGKILL)
			giveUp = time.After(reaping)
		case <-gone:
			if j.groupGone() {
				j.passOwed()
				if j.family.gone() {
					return result
				}
			}
			if giveUp != nil {
				_ = j.signalAll(syscall.SIGKILL) // Some may be new. A failure was reported the first time.
			}
			gone = time.After(poll)
		case <-giveUp:
			// SIGKILL cannot be refused, only delayed by the kernel: for the
			// command itself that is waited for.
			if ended {
				return result
			}
			giveUp = time.After(reaping)
		}
	}
}

// pass passes a signal on. Those that a terminal or a supervisor would send to
// a whole job go to the group: a shell that alone is terminated would leave
// behind what it has just started. The rest means something to the command
// only.
func (j *job) pass(s syscall.Signal) {
	switch s {
	case syscall.SIGUSR1, syscall.SIGUSR2:
		j.report(s, sendTo(j.group, s))
	case syscall.SIGCONT:
		j.resume()
	case syscall.SIGTERM:
		j.send(s)
	case syscall.SIGWINCH:
		_ = sendTo(-j.group, s) // It means too little for a report.
	case syscall.SIGTSTP:
		j.report(s, sendTo(-j.group, s))
	default:
		j.report(s, sendTo(-j.group, s))
		j.owed = s
	}
}

// passOwed passes on the last signal that only the group has got.
func (j *job) passOwed() {
	if j.owed != 0 {
		j.report(j.owed, j.family.signalOutside(j.group, j.owed))
		j.owed = 0
	}
}

// send sends a signal to the whole job, and reports a failure.
func (j *job) send(s syscall.Signal) { j.report(s, j.signalAll(s)) }

// signalAll begins outside the group, so as to spare what the command starts in order to clean up.
func (j *job) signalAll(s syscall.Signal) error {
	return cmp.Or(j.family.signalOutside(j.group, s), sendTo(-j.group, s))
}

func (j *job) report(s syscall.Signal, err error) {
	if err != nil {
		j.Trouble(os.NewSyscallError("kill with "+s.String(), err))
	}
}

// sendTo sends a signal to a process or group that may have ended.
func sendTo(id int, s syscall.Signal) error {
	if err := syscall.Kill(id, s); !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}

// groupGone says whether nobody is left in the group. The command itself has been
// waited for, so its id could be somebody else's as soon as the group is
// empty; but the system gives out all other ids before it does one again.
func (j *job) groupGone() bool {
	return errors.Is(syscall.Kill(-j.group, 0), syscall.ESRCH) // any other error is about somebody who is there
}

// reap collects the children that have ended, including orphans (see adoptOrphans), without blocking.
// It returns the command's status if the command has stopped or ended since the last call.
func (j *job) reap() (command syscall.WaitStatus, ok bool) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG|syscall.WUNTRACED, nil)
		if err != nil || pid == 0 {
			return command, ok
		}
		if pid == j.group {
			command, ok = status, true
		}
	}
}
