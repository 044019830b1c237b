//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// listWithPS lists the processes on systems without Linux's /proc. It is built on Linux too, where it
// is tested. It returns nothing if ps fails.
func listWithPS() []process {
	ps := exec.Command("/bin/ps", "-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "lstart=", "-o", "args=")
	ps.Env = []string{}
	ps.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // The terminal's signals must not reach it.
	out, _ := ps.Output()                               // A keeper may reap ps first, which is an error although the list is complete.
	if len(out) == 0 {
		return nil
	}
	return slices.DeleteFunc(parsePS(string(out)), func(p process) bool { return p.id == ps.Process.Pid })
}

func parsePS(out string) (all []process) {
	for line := range strings.Lines(out) {
		var p process
		var state, weekday, month, day, hour, year string
		n, _ := fmt.Sscanf(line, "%d %d %d %s %s %s %s %s %s %s",
			&p.id, &p.parent, &p.group, &state, &weekday, &month, &day, &hour, &year, &p.name)
		if n < 4 || p.id <= 0 { // A zombie may have no start and no arguments.
			continue
		}

		p.state = state[0]
		if start, err := time.Parse(time.ANSIC, strings.Join([]string{weekday, month, day, hour, year}, " ")); err == nil {
			p.start = int(start.Unix())
		}
		all = append(all, p)
	}
	return all
}
