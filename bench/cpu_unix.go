//go:build unix

package main

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// cpuTime returns the user and system time of this process, or 0 if it is unknown.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// limitCPU lets a process run for so many percent of each [quotaPeriod], until d is over.
func limitCPU(p *os.Process, percent int, d time.Duration) error {
	runs := quotaPeriod * time.Duration(percent) / 100
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(runs) {
		if runs == quotaPeriod {
			continue
		}
		stopped := p.Signal(syscall.SIGSTOP)
		time.Sleep(quotaPeriod - runs)
		if err := errors.Join(stopped, p.Signal(syscall.SIGCONT)); err != nil {
			return err
		}
	}
	return nil
}
