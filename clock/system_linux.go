package clock

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// system adds up how long the machine was awake, and how long it was suspended. Only CLOCK_BOOTTIME tells
// the latter, and to read it takes a system call. So it is read only when the wall clock has jumped ahead of the
// monotonic clock, or back: it jumps when the machine wakes up, and when somebody sets it.
// So a suspension is missed only if the wall clock is set back by as much, just after the machine wakes.
type system struct {
	read   func() (awake, wall time.Duration)
	boot   func() time.Duration
	before time.Duration // what to subtract, so that the clock begins at 0

	mu   sync.Mutex // held while looking
	seen atomic.Pointer[suspension]
}

// suspension is what a look at CLOCK_BOOTTIME has shown.
type suspension struct {
	ahead time.Duration // how far the wall clock was ahead of the monotonic clock
	total time.Duration // for how long the machine was suspended since the clock was made
}

// moment is how far apart readings may be that count as simultaneous. No suspension is as short.
const moment = time.Millisecond

func newSystem() *system {
	made := time.Now()
	return systemOn(func() (awake, wall time.Duration) {
		now := time.Now()
		return now.Sub(made), time.Duration(now.UnixNano())
	}, bootTime)
}

func systemOn(read func() (awake, wall time.Duration), boot func() time.Duration) *system {
	s := &system{read: read, boot: boot}
	s.seen.Store(&suspension{})
	first := s.look()
	s.before = first.total
	s.seen.Store(&suspension{ahead: first.ahead})
	return s
}

func (s *system) Elapsed() time.Duration {
	awake, wall := s.read()
	seen := s.seen.Load()
	if (wall - awake - seen.ahead).Abs() > moment {
		seen = s.look()
	}
	return awake + seen.total
}

// look finds out for how long the machine was suspended. The total never shrinks, as a clock must not go backwards.
func (s *system) look() *suspension {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		awake, wall := s.read()
		boot := s.boot()
		if after, _ := s.read(); after-awake > moment {
			continue // others had the processor meanwhile
		}

		seen := &suspension{ahead: wall - awake, total: max(boot-awake-s.before, s.seen.Load().total)}
		s.seen.Store(seen)
		return seen
	}
}

// clockBootTime is CLOCK_BOOTTIME of clock_gettime(2): CLOCK_MONOTONIC plus the time that the machine was suspended.
const clockBootTime = 7

func bootTime() time.Duration {
	var now syscall.Timespec
	// The raw form is faster; the call cannot block.
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBootTime, uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		// Linux has this clock since 2.6.39. One that stops with the machine would not be safe.
		panic(fmt.Sprintf("clock: CLOCK_BOOTTIME cannot be read: %v", errno))
	}
	return time.Duration(now.Nano())
}
