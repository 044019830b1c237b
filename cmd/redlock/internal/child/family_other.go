//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package child

import "syscall"

// A family has no known members here: only the command's process group can be reached.
type family struct{}

func newFamily() family { return family{} }

func (family) gone() bool { return true }

func (family) signalOutside(int, syscall.Signal) error { return nil }
