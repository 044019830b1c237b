//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"
)

// job is a command that has started, with its descendants.
type job struct {
	Options
	leader  int // the command's id, which is also that of its group if it has one of its own
	family  *family
	tty     *terminal // nil if there is none
	sharing *sharing  // nil unless the command is in our group

	result     Result
	ended      bool           // the command has; there may be more in the group
	askedAt    time.Time      // when a signal has asked the job to end
	owed       syscall.Signal // for those outside the group, when it has ended; 0 for none
	suspension suspension
	heartbeat  <-chan time.Time // fires when the monitor needs a later deadline
	giveUp     <-chan time.Time // set once the job has got SIGKILL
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
func (j *job) attend(ctx context.Context, changed <-chan os.Signal) {
	defer j.reap() // A SIGCHLD may still be pending.
	lost := ctx.Done()
	var graceOver, gone <-chan time.Time
	for {
		select {
		case <-changed:
			status, ok := j.reap()
			if !ok || j.ended {
				continue
			}
			if !status.Exited() && !status.Signaled() {
				j.noteStop(status)
				j.suspendIfDue()
				continue
			}
			j.noteEnd(status)
			if !j.result.Stopped && !status.Signaled() && time.Since(j.askedAt) > shortly {
				return
			}
			gone = time.After(0)
		case received := <-j.Signals.c:
			s := received.(syscall.Signal)
			repeated := mayEnd(s) && j.ended && !j.askedAt.IsZero() && time.Since(j.askedAt) > together
			j.pass(s)
			if mayEnd(s) {
				j.noteEnding(s)
			}
			if repeated && !j.result.Stopped {
				j.passOwed()
				return
			}
		case received := <-j.Signals.stops:
			if received == syscall.SIGTSTP { // The others are about the terminal, and so only about our group.
				j.pass(syscall.SIGTSTP)
			}
			j.suspension.wanted = true
			j.suspendIfDue()
		case <-j.heartbeat:
			j.tellMonitor(false)
		case <-j.suspension.recheck:
			j.suspendIfDue()
		case <-lost:
			lost = nil
			j.result.Stopped = true
			j.send(syscall.SIGTERM)
			j.send(syscall.SIGCONT) // who is stopped does not hear the other
			graceOver = time.After(j.Grace)
		case <-graceOver:
			j.kill()
		case <-gone:
			if j.groupGone() {
				j.passOwed()
				if len(j.family.members()) == 0 {
					return
				}
			}
			if j.giveUp != nil {
				_ = j.signalAll(syscall.SIGKILL) // Some may be new. A failure was reported the first time.
			}
			gone = time.After(poll)
		case <-j.giveUp:
			// SIGKILL cannot be refused, only delayed by the kernel: for the
			// command itself that is waited for.
			if j.ended {
				return
			}
			j.giveUp = time.After(reaping)
		}
	}
}

// noteEnd takes the status of a command that has ended.
func (j *job) noteEnd(status syscall.WaitStatus) {
	j.result.Status = status.ExitStatus()
	if status.Signaled() {
		j.result.Status = 128 + int(status.Signal())
	}
	j.tellMonitor(false)
	if j.sharing != nil {
		// A signal to the whole group may have ended the command before we have read our own copy.
		w := &j.sharing.witness
		w.update()
		for n, count := range w.unmatched {
			if s := syscall.Signal(n); count > 0 && mayEnd(s) {
				j.noteEnding(s)
			}
		}
	}
	j.ended = true
	j.suspension = suspension{halted: true}
}

// noteStop takes the status of a command that has stopped.
func (j *job) noteStop(status syscall.WaitStatus) {
	by := syscall.Signal(status >> 8 & 0xff) // StopSignal does not return SIGSTOP on all systems.
	j.suspension.halted = true
	if slices.Contains(stopping, os.Signal(by)) || j.tty.isWith(j.leader) {
		j.suspension.wanted = true
	}
}

// noteEnding notes that the job has got a signal which may end it.
func (j *job) noteEnding(s syscall.Signal) {
	if s == syscall.SIGINT {
		j.result.Interrupted = true
	}
	if !j.ended || j.askedAt.IsZero() {
		j.askedAt = time.Now()
	}
	if s != syscall.SIGTERM { // That one reaches the whole job at once.
		j.owed = s
	}
}

func mayEnd(s os.Signal) bool { return slices.Contains(ending, s) || slices.Contains(crashing, s) }

// tellMonitor says how long the job may run whatever becomes of this process, and learns whether the
// monitor has already killed it.
func (j *job) tellMonitor(suspended bool) {
	if j.sharing == nil {
		return
	}
	left := max(j.TimeLeft(), 0) + j.Grace
	j.heartbeat = time.After(min(max(left/8, time.Millisecond), time.Second))
	killed := j.sharing.monitor.ask(jobState{Leader: int64(j.leader), KillAfter: left, Suspended: suspended})
	if killed {
		j.result.Stopped = true
	}
}

func (j *job) forgetSignals() {
	if j.sharing != nil {
		j.sharing.witness.forget()
	}
}

// groupGone says whether nobody is left in the group. The command itself has been
// waited for, so its id could be somebody else's as soon as the group is
// empty; but the system gives out all other ids before it does one again.
func (j *job) groupGone() bool {
	ownGone := errors.Is(syscall.Kill(-j.leader, 0), syscall.ESRCH) // any other error is about somebody who is there
	return ownGone && !slices.ContainsFunc(j.family.members(), j.inGroup)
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
		if pid == j.leader {
			command, ok = status, true
		}
	}
}
