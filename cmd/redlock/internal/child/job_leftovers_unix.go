//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"syscall"
	"time"
)

// moment is how long leftovers are awaited in silence even without a grace period. A filter such as
// tee ends just after the command, and a warning about it would make cron send a mail.
const moment = time.Second

// handleLeftovers applies the [Policy] to the descendants of a command that has just ended.
//
// If the command may have daemonised, the report of StopRest covers new orphans too. It can then
// name a process that a worker's trap is just starting in the background.
func (j *job) handleLeftovers() {
	switch j.Policy {
	case AwaitRest:
		j.waitedLong = time.After(max(j.Grace, moment))
	case StopRest:
		mayHaveDaemonised := j.result.Status == 0 && !j.requests.askedToStop(time.Now())
		j.chasing = j.chasing || mayHaveDaemonised
		if names := j.terminate(); len(names) > 0 && mayHaveDaemonised {
			j.Leftovers(Terminated, names)
		}
	case LeaveRest: // The job has come this far only because it was stopped or signalled.
	}
}

// meetsWait reports whether a signal that comes now is meant for the leftovers that are awaited. One that
// comes together with the signal that has ended the command is the same request. Under ProgramOnly, the
// leftovers may be the command's successor, which answers signals itself.
func (j *job) meetsWait(now time.Time) bool {
	return j.ended && j.Policy == AwaitRest && !j.ProgramOnly && now.Sub(j.requests.last) > together
}

// interruptsWait reports whether a signal stops the leftovers. To pass SIGINT on would not let Ctrl-C
// end the wait, because a shell makes its background commands ignore it.
func (j *job) interruptsWait(s syscall.Signal, now time.Time) bool {
	return s == syscall.SIGINT && j.meetsWait(now)
}

// noteSignalInWait takes back the success of a command whose leftovers get a signal that may end them.
// Their own status is unknown, and a script must not go on as if they had finished their work.
func (j *job) noteSignalInWait(s syscall.Signal, now time.Time) {
	if j.result.Status == 0 && j.meetsWait(now) {
		j.result.Status = 128 + int(s)
		j.result.Interrupted = s == syscall.SIGINT
	}
}

// reportLeftovers says which processes keep the job going, unless it is about to end anyway.
func (j *job) reportLeftovers() {
	if j.graceOver != nil || j.killed {
		return
	}
	if j.tty.isWith(j.leader) { // Ctrl-C would not reach us there.
		j.reclaimTerminal()
	}

	// The keeper's report of the end may be on its way, so someLeft justifies no warning. This listing
	// leads to no signal, so it may include new orphans.
	j.membersAmong(withNewOrphans(listProcesses(), j.head))
	if names := j.namesSeen(); len(names) > 0 || j.kernel != someLeft && !j.groupGone() {
		j.Leftovers(Awaited, names)
	} else {
		j.waitedLong = time.After(moment) // The listing may have missed a process that replaces itself.
	}
}

// reportKilled reports the first round of SIGKILL that finds some leftovers.
func (j *job) reportKilled() {
	if names := j.namesSeen(); len(names) > 0 && j.pursuit.unreported && !j.pursuit.forbidden {
		j.pursuit.unreported = false
		j.Leftovers(Killed, names)
	}
}

// reportAbandoned reports what is left of a job that is no longer awaited, even if the last listing has missed it.
func (j *job) reportAbandoned() {
	if names := j.namesSeen(); len(names) > 0 || j.kernel == someLeft {
		j.Leftovers(Abandoned, names)
	}
}
