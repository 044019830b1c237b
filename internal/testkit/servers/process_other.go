//go:build !unix

package servers

import (
	"errors"
	"os/exec"
	"syscall"
)

// Without Unix signals there is no way to stop a server in the orderly way, nor to pause it.
const processesSupported = false

const (
	sigTerm = syscall.SIGTERM
	sigKill = syscall.SIGKILL
	sigStop = syscall.Signal(-1)
	sigCont = syscall.Signal(-1)
)

func (*Process) signal(syscall.Signal) error { return errors.ErrUnsupported }

func isolate(*exec.Cmd) {}

// ProcessState knows nothing on this system.
func ProcessState(int) (state byte, known bool) { return 0, false }

// ProcessBirth knows nothing on this system.
func ProcessBirth(int) (birth string, alive bool) { return "", false }

// KnowsBirths says whether ProcessBirth is to be trusted.
const KnowsBirths = false
