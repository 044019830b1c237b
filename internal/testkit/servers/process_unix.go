//go:build unix

package servers

import (
	"errors"
	"syscall"
)

const processesSupported = true

const (
	sigTerm = syscall.SIGTERM
	sigKill = syscall.SIGKILL
	sigStop = syscall.SIGSTOP
	sigCont = syscall.SIGCONT
)

// signal goes to the whole process group. A process that has ended meanwhile is no error: the caller sees its
// end anyway, where it matters.
func (p *Process) signal(sig syscall.Signal) error {
	if !p.Alive() {
		return nil
	}
	if err := syscall.Kill(-p.pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}
