package main

import (
	"fmt"
	"os"
	"time"
)

// ticks are the times that all cores have spent, as /proc/stat counts them.
type ticks struct{ busy, idle int64 }

func parseTicks(stat string) (ticks, error) {
	var user, nice, system, idle, iowait, irq, softirq, steal int64
	_, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal)
	return ticks{busy: user + nice + system + irq + softirq + steal, idle: idle + iowait}, err
}

func readTicks() (ticks, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return ticks{}, err
	}
	return parseTicks(string(stat))
}

// background is what the machine did in pauses between the rows. The load average cannot tell that,
// because it includes the benchmark itself.
type background struct{ ticks }

func (b *background) sample() {
	before, errBefore := readTicks()
	time.Sleep(100 * time.Millisecond)
	if after, err := readTicks(); err == nil && errBefore == nil {
		b.busy += after.busy - before.busy
		b.idle += after.idle - before.idle
	}
}

// wasIdle allows a tenth of the time for the benchmark's own servers. It is false without samples.
func (b *background) wasIdle() bool { return 10*b.busy < b.busy+b.idle }
