//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// listWithPS lists the processes on systems without Linux's /proc. It is built on Linux too, where it
// is tested. It returns nothing if ps fails.
func listWithPS() []process {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "args=")
	ps.Env = []string{}
	ps.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // The terminal's signals must not reach it.
	out, err := ps.Output()
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(parsePS(string(out)), func(p process) bool { return p.id == ps.Process.Pid })
}

func parsePS(out string) (all []process) {
	for line := range strings.Lines(out) {
		var p process
		var state string
		// A zombie may have no arguments.
		if n, _ := fmt.Sscanf(line, "%d %d %d %s %s", &p.id, &p.parent, &p.group, &state, &p.name); n >= 4 && p.id > 0 {
			p.state = state[0]
			all = append(all, p)
		}
	}
	return all
}
