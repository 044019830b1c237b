//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"encoding/binary"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redquorum/go-redlock/clock"
)

// A [monitor] never reaches main. Only init is sure to run on the main thread; see [monitoring.seen].
func init() {
	if len(os.Args) == 1 && os.Args[0] == monitorName {
		serveAsMonitor()
		os.Exit(0)
	}
}

// monitoring is the state of a monitor's process.
type monitoring struct {
	clock   clock.Clock
	signals chan os.Signal
	seenAt  map[syscall.Signal]time.Duration

	mu        sync.Mutex // guards what follows
	family    *family
	leader    int // 0 before the first request
	suspended bool
	deadline  time.Duration
	timer     *time.Timer // calls enforce
	killed    bool
}

// serveAsMonitor answers requests until their pipe ends, which means that redlock has died.
func serveAsMonitor() {
	_ = os.WriteFile("/proc/self/comm", []byte(monitorName), 0) // Other systems show the first argument.
	m := &monitoring{
		clock: clock.System(), signals: make(chan os.Signal, 64), seenAt: map[syscall.Signal]time.Duration{},
		family: newFamily(os.Getppid(), syscall.Getpgrp()),
	}
	m.timer = time.AfterFunc(clock.Longest, m.enforce)
	signal.Notify(m.signals, slices.Concat(ending, crashing, others, stopping)...)
	signal.Ignore(syscall.SIGPIPE) // redlock may die before it has read a reply.
	if m.family.adopts {
		go m.followNeighbours()
	}
	var answer reply
	for {
		var r request
		_ = binary.Write(os.Stdout, binary.NativeEndian, answer)
		if binary.Read(os.Stdin, binary.NativeEndian, &r) != nil {
			break
		}
		answer = m.answer(r)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.family.adopts = false
	m.killLocked()
}

func (m *monitoring) answer(r request) reply {
	m.mu.Lock()
	defer m.mu.Unlock()
	seen := m.seen()
	// The first signals may have come before the command was there, and a suspension sends its own.
	if m.leader == 0 || r.Suspended {
		clear(m.seenAt)
	}
	m.leader = int(r.Leader)
	m.suspended = r.Suspended
	m.deadline = m.clock.Elapsed() + r.KillAfter
	m.timer.Reset(0)
	return reply{Seen: seen, Killed: m.killed}
}

// seen returns the signals that have come since the last request, and those of the second before. Both
// processes merge signals that come in quick succession, so they cannot be matched one to one.
//
// The system signals the newest process of a group first, and prefers its main thread. So a signal about
// which redlock asks has been handled before this thread has read the request.
func (m *monitoring) seen() (signals uint64) {
	// Stop waits until every signal that has been handled is in its channels.
	barrier := make(chan os.Signal, 1)
	signal.Notify(barrier, syscall.SIGWINCH)
	signal.Stop(barrier)

	now := m.clock.Elapsed()
	for len(m.signals) > 0 {
		s := <-m.signals
		m.seenAt[s.(syscall.Signal)] = now
		if slices.Contains(stopping, s) {
			m.seenAt[syscall.SIGCONT] = now // A stop signal discards one that is pending.
		}
	}
	for s, at := range m.seenAt {
		if now-at < together {
			signals |= 1 << s
		}
	}
	return signals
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
	if m.suspended && slices.ContainsFunc(m.family.members(), func(p process) bool { return p.id == m.leader && p.runs() }) {
		_ = sendTo(m.family.head, syscall.SIGCONT)
	}
	m.timer.Reset(min(left, time.Second)) // A timer stands still while the machine sleeps.
}

// killLocked kills the job. It repeats that, because a member can start another just before it dies.
func (m *monitoring) killLocked() {
	m.killed = true
	alive := func(p process) bool { return !p.isZombie() }
	for end := m.clock.Elapsed() + reaping; m.clock.Elapsed() < end; time.Sleep(time.Millisecond) {
		_ = m.family.signal(syscall.SIGKILL, alive) // Nobody is there to hear of a failure.
		if !slices.ContainsFunc(m.family.members(), alive) {
			break
		}
	}
	if m.leader != 0 {
		_ = sendTo(-m.leader, syscall.SIGKILL) // It may have made a group of its own, as timeout does.
	}
}
