//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"cmp"
	"os"
	"syscall"
	"unsafe"
)

// A terminal belongs to one process group at a time. So on a terminal the command stays in our group, as
// it would under flock. It then shares the terminal with the rest of a pipeline, and gets Ctrl-C, Ctrl-Z
// and the shell's fg by itself.

// sharing has what we need if the command is in our process group.
type sharing struct {
	witness witness
	monitor monitor
	family  *family
}

// startSharing returns nil if the job's processes could not be told from the others in our group.
func startSharing() *sharing {
	if !canList() {
		return nil
	}
	s := new(sharing)
	err := cmp.Or(s.witness.start(witnessRole, nil), s.monitor.start(monitorRole, &syscall.SysProcAttr{Setsid: true}))
	if err == nil {
		s.family = newFamily(os.Getpid(), syscall.Getpgrp()) // The helpers are strangers to it.
		err = cmp.Or(s.witness.awaitReady(), s.monitor.awaitReady())
	}
	if err != nil || len(s.family.neighbours) == 0 {
		s.end()
		return nil
	}
	return s
}

func (s *sharing) end() {
	s.witness.dismiss()
	s.monitor.dismiss()
}

// terminal is the controlling terminal.
type terminal struct{ fd int }

// openTerminal returns nil if this process has no terminal.
func openTerminal() *terminal {
	fd, err := syscall.Open("/dev/tty", syscall.O_RDWR|syscall.O_CLOEXEC|syscall.O_NOCTTY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	return &terminal{fd}
}

func (t *terminal) close() { _ = syscall.Close(t.fd) }

// isWith reports whether a group is in the foreground.
func (t *terminal) isWith(group int) bool {
	if t == nil {
		return false
	}
	var foreground int32
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(t.fd), syscall.TIOCGPGRP, uintptr(unsafe.Pointer(&foreground)))
	return errno == 0 && int(foreground) == group
}

// handOver gives the foreground to another group, if it is with the first. That is for a command which leads
// a group of its own, as an interactive shell does. It fails only if the terminal or the group has gone.
func (t *terminal) handOver(from, to int) {
	if t.isWith(from) {
		group := int32(to)
		_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, uintptr(t.fd), syscall.TIOCSPGRP, uintptr(unsafe.Pointer(&group)))
	}
}

// sessionOf returns the session of a process, or of this one for 0.
func sessionOf(id int) int {
	session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(id), 0, 0)
	return int(session)
}
