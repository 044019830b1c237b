//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"cmp"
	"errors"
	"os"
	"syscall"
	"time"
)

// pass passes a signal on, to those that have not got it together with us. Those that a terminal or a
// supervisor would send to a whole job go to the group: a shell that alone is terminated would leave
// behind what it has just started. The rest means something to the command only.
func (j *job) pass(s syscall.Signal) {
	wholeGroup := j.sharing != nil && j.sharing.witness.match(s)
	lacks := func(p process) bool { return !wholeGroup || p.group != j.family.shared }
	lacksInGroup := func(p process) bool { return lacks(p) && j.inGroup(p) }
	switch s {
	case syscall.SIGUSR1, syscall.SIGUSR2:
		if !wholeGroup || !j.leaderShares() {
			j.report(s, sendTo(j.leader, s))
		}
	case syscall.SIGCONT:
		if j.TimeLeft() > 0 {
			j.report(s, j.signal(s, lacks))
		}
	case syscall.SIGTERM:
		j.report(s, j.signal(s, lacks))
	case syscall.SIGTSTP:
		if j.tty != nil && sessionOf(j.leader) == j.leader { // The system discards SIGTSTP there, as under setsid.
			s = syscall.SIGSTOP
		}
		j.report(s, j.signal(s, lacksInGroup))
	case syscall.SIGWINCH:
		_ = j.signal(s, lacksInGroup) // It means too little for a report.
	default:
		j.report(s, j.signal(s, lacksInGroup))
	}
}

// inGroup reports whether a member is in the job's group. On a terminal, that includes a group which the
// command has made for itself, as timeout does.
func (j *job) inGroup(p process) bool { return p.group == j.leader || p.group == j.family.shared }

func (j *job) leaderShares() bool {
	group, err := syscall.Getpgid(j.leader)
	return err == nil && group == j.family.shared
}

// passOwed passes on the last signal that only the group has got.
func (j *job) passOwed() {
	if j.owed != 0 {
		j.report(j.owed, j.family.signal(j.owed, func(p process) bool { return !j.inGroup(p) }))
		j.owed = 0
	}
}

// send sends a signal to the whole job, and reports a failure.
func (j *job) send(s syscall.Signal) { j.report(s, j.signalAll(s)) }

func (j *job) signalAll(s syscall.Signal) error {
	return j.signal(s, func(process) bool { return true })
}

// signal sends s to the members that match, and in any case to the command's own group, if it has one.
// That group comes last, so as to spare what the command starts in order to clean up.
func (j *job) signal(s syscall.Signal, matches func(process) bool) error {
	others := j.family.signal(s, func(p process) bool { return p.group != j.leader && matches(p) })
	return cmp.Or(others, sendTo(-j.leader, s))
}

// kill kills the whole job. The command dies even if the list of processes has left it out.
func (j *job) kill() {
	err := j.signalAll(syscall.SIGKILL)
	if !j.ended {
		err = cmp.Or(err, sendTo(j.leader, syscall.SIGKILL))
	}
	j.report(syscall.SIGKILL, err)
	j.giveUp = time.After(reaping)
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
