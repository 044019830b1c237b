//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// A terminal belongs to one process group at a time. So on a terminal the command stays in our group,
// as it would under flock. It then shares the terminal with the rest of a pipeline, and gets Ctrl-C,
// Ctrl-Z and the shell's fg by itself.
//
// We catch the signals with which the terminal stops that group, because the lock must be renewed for as
// long as the job runs. This file stops us once the job has stopped.

// hasTerminal reports whether this process has a controlling terminal. It may be in the background.
func hasTerminal() bool {
	fd, err := syscall.Open("/dev/tty", syscall.O_RDONLY|syscall.O_CLOEXEC|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	_ = syscall.Close(fd) // Nothing was written.
	return true
}

// hasJobControl reports whether a shell can continue our group. The session's first group has none above it.
func hasJobControl() bool {
	session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, 0, 0, 0)
	return int(session) != syscall.Getpgrp()
}

// A suspension is the progress of a job towards being suspended.
type suspension struct {
	// wanted says that the terminal has told the job to stop. Without that, a command that has stopped
	// will be continued by whoever has stopped it.
	wanted bool
	// halted says that the command has stopped or ended.
	halted bool
	// settleBy is when we stop waiting for the other processes to stop by themselves.
	settleBy time.Time
	recheck  <-chan time.Time
}

// settling is how long a program may take to restore the terminal before it stops itself. If we stopped
// it in between, it would stop again after fg.
const settling = 250 * time.Millisecond

// suspendIfDue suspends the job and this process if the terminal wants that, and the command has
// stopped. It returns when they are continued. The job is killed if that is too late.
func (j *job) suspendIfDue() {
	s := &j.suspension
	s.recheck = nil
	if j.monitor == nil || !s.wanted || !s.halted || j.TimeLeft() <= 0 {
		return
	}
	running := slices.DeleteFunc(j.family.members(), func(p process) bool { return !p.runs() || p.isMonitor() })
	if s.settleBy.IsZero() {
		s.settleBy = time.Now().Add(settling)
	}
	switch {
	case slices.ContainsFunc(running, func(p process) bool { return p.id == j.leader }):
		s.halted = false // It has been continued meanwhile.
		s.settleBy = time.Time{}
	case slices.ContainsFunc(running, j.inGroup) && time.Now().Before(s.settleBy):
		s.recheck = time.After(settling / 25)
	case !hasJobControl():
		j.send(syscall.SIGCONT)
		*s = suspension{halted: j.ended}
	default:
		j.suspend()
		*s = suspension{halted: j.ended}
	}
}

func (j *job) suspend() {
	// An inner run stops itself once its command has stopped, and its monitor must go on.
	inner := make(map[int]bool)
	for _, p := range j.family.members() {
		if p.isMonitor() {
			inner[p.id] = true
			inner[p.parent] = true
		}
	}
	_ = j.family.signal(syscall.SIGSTOP, func(p process) bool { return !inner[p.id] })
	j.Signals.stopRestOfGroup()
	j.askMonitor(request{Suspended: true})
	stopSelf()

	if j.askMonitor(request{}).Killed || j.TimeLeft() <= 0 {
		j.result.Stopped = true
		j.kill()
		return
	}
	// The shell has continued our group. We may never see its SIGCONT, which the next Ctrl-Z discards.
	j.report(syscall.SIGCONT, j.signal(syscall.SIGCONT, func(p process) bool { return p.group != j.family.shared }))
}

// stopRestOfGroup stops the others in our process group. The shell takes the terminal back only if all of
// a pipeline has stopped, and the command may have stopped only itself. It also drops the stop signals
// that we have not read yet, which would otherwise suspend the job again after fg.
func (s *Signals) stopRestOfGroup() {
	signal.Stop(s.stops)
	signal.Ignore(stopping...)
	_ = syscall.Kill(0, syscall.SIGTSTP)
	s.collectStops(stopping...)
}
