//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package child

import (
	"os"
	"syscall"
)

func ownProgram() (string, error) { return os.Executable() }

func canList() bool { return true }

func listProcesses() []process { return listWithPS() }

// signal sends s to p, unless p has ended.
func (p process) signal(s syscall.Signal) error { return sendTo(p.id, s) }
