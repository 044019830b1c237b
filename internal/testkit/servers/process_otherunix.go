//go:build unix && !linux

package servers

import (
	"os/exec"
	"syscall"
)

// isolate gives the process a group of its own. Nothing ends it here when the test is killed with SIGKILL.
func isolate(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// ProcessState knows nothing on this system.
func ProcessState(int) (state byte, known bool) { return 0, false }

// ProcessBirth knows nothing on this system.
func ProcessBirth(int) (birth string, alive bool) { return "", false }

// KnowsBirths says whether ProcessBirth is to be trusted.
const KnowsBirths = false
