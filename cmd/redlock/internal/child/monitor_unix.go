//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redquorum/go-redlock/clock"
)

// A monitor is a helper that kills a job in our process group if we die, or stay stopped until the lock
// ends. A [watchdog] would kill the whole group, with the caller in it. And after a suspension we would be
// too late ourselves, because the shell's fg continues the job at the same moment as us.
//
// It has a session of its own, so that a SIGKILL or SIGSTOP to the group spares it. Its reply says
// whether it has killed the job.
type monitor struct{ helper[jobState, bool] }

// jobState is what a monitor is told.
type jobState struct {
	Leader    int64         // the command's id
	KillAfter time.Duration // unless another state comes first
	Suspended bool          // the job has stopped, and redlock is about to
}

// monitoring is the state of a monitor's process.
type monitoring struct {
	clock clock.Clock

	mu       sync.Mutex // guards what follows
	family   *family
	job      jobState
	deadline time.Duration
	timer    *time.Timer // calls enforce
	killed   bool
}

func serveAsMonitor() {
	signal.Ignore(slices.Concat(ending, crashing)...) // A supervisor may send these to every process.
	signal.Ignore(syscall.SIGPIPE)
	head := os.Getppid()
	shared, err := syscall.Getpgid(head)
	if err != nil {
		return
	}
	m := &monitoring{clock: clock.System(), family: newFamily(head, shared)}
	m.timer = time.AfterFunc(clock.Longest, m.enforce)
	if m.family.adopts {
		go m.followNeighbours()
	}
	serve(m.update)

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.job.Leader != 0 {
		m.family.adopts = false
		m.killLocked()
	}
}

func (m *monitoring) update(job jobState) (killed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.job = job
	m.deadline = m.clock.Elapsed() + job.KillAfter
	m.timer.Reset(0)
	return m.killed
}

// followNeighbours notes who is no part of the job, for as long as redlock lives to adopt the job's
// orphans. It looks every second, or less often if that would take more than 1 % of a core.
func (m *monitoring) followNeighbours() {
	for pause := time.Second; ; {
		time.Sleep(pause)
		m.mu.Lock()
		began := m.clock.Elapsed()
		neighbours := m.family.neighboursNow()
		if os.Getppid() == m.family.head {
			m.family.neighbours = neighbours
		}
		pause = max(time.Second, 100*(m.clock.Elapsed()-began))
		m.mu.Unlock()
	}
}

// enforce keeps the job from running without a redlock that renews its lock.
func (m *monitoring) enforce() {
	m.mu.Lock()
	defer m.mu.Unlock()
	left := m.deadline - m.clock.Elapsed()
	if left <= 0 {
		m.killLocked()
		return
	}
	// The shell takes a script for stopped before redlock is, so fg can come just before redlock stops itself.
	runningLeader := func(p process) bool { return p.id == int(m.job.Leader) && p.runs() }
	if m.job.Suspended && slices.ContainsFunc(m.family.members(), runningLeader) {
		_ = sendTo(m.family.head, syscall.SIGCONT)
	}
	m.timer.Reset(min(left, time.Second)) // A timer stands still while the machine sleeps.
}

// killLocked kills the job. It repeats that, because a member can start another just before it dies.
// Nobody is there to hear of a failure.
func (m *monitoring) killLocked() {
	m.killed = true
	alive := func(p process) bool { return !p.isZombie() }
	for end := m.clock.Elapsed() + reaping; m.clock.Elapsed() < end; time.Sleep(time.Millisecond) {
		_ = m.family.signal(syscall.SIGKILL, alive)
		_ = sendTo(-int(m.job.Leader), syscall.SIGKILL) // It may have made a group of its own, as timeout does.
		if !slices.ContainsFunc(m.family.members(), alive) {
			return
		}
	}
}
