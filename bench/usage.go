package main

import (
	"runtime"
	"time"
)

const aboutUsage = `These figures are for one pair in the row "%s" above. They cover the whole client process, including
its garbage collector and its time in the kernel, but not the node.`

// A usage is what this process has consumed.
type usage struct {
	cpu           time.Duration
	allocs, bytes uint64
}

func readUsage() usage {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return usage{cpu: cpuTime(), allocs: stats.Mallocs, bytes: stats.TotalAlloc}
}

// addSince adds what the process has consumed since an earlier reading.
func (u *usage) addSince(before usage) {
	now := readUsage()
	u.cpu += now.cpu - before.cpu
	u.allocs += now.allocs - before.allocs
	u.bytes += now.bytes - before.bytes
}

func (r *result) cpuPerOp() time.Duration { return r.used.cpu / time.Duration(max(1, r.ops)) }
func (r *result) allocsPerOp() float64    { return float64(r.used.allocs) / float64(max(1, r.ops)) }
func (r *result) bytesPerOp() float64     { return float64(r.used.bytes) / float64(max(1, r.ops)) }

func (o *outcome) addUsageTo(t *table) {
	for _, res := range o.results {
		if res.used.cpu > 0 {
			t.set("CPU time", res.subject, "%s", show(res.cpuPerOp()))
		}
		t.set("allocations", res.subject, "%.0f", res.allocsPerOp())
		t.set("bytes allocated", res.subject, "%.0f", res.bytesPerOp())
	}
}
