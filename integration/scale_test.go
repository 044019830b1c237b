package integration_test

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/redlock"
)

// BenchmarkAwaitedLocks lets one process wait for b.N locks that another one holds, and reports what a waiter costs: its
// memory, what it asks the nodes for, and how long the lock takes to reach it when all are released at once.
//
//	go test -run '^$' -bench AwaitedLocks -benchtime 20000x .
func BenchmarkAwaitedLocks(b *testing.B) {
	c := nodes.Start(b, 5)
	newLocker := func() *redlock.Locker {
		l, err := redlock.New(c.URLs(), redlock.WithoutGuard(), redlock.WithTTL(time.Hour), redlock.WithOutageTolerance(time.Hour))
		require.NoError(b, err)
		b.Cleanup(func() { require.NoError(b, l.Close()) })
		return l
	}
	holder, waiter := newLocker(), newLocker()
	locks := make([]*redlock.Lock, b.N)
	each(b.N, func(i int) {
		k, err := holder.Acquire(b.Context(), fmt.Sprintf("lock-%d", i))
		assert.NoError(b, err)
		locks[i] = k
	})
	require.False(b, b.Failed())

	before, wait := heap(), time.Millisecond
	if b.N > 1 { // the first, short run is to warm up
		wait = 10 * time.Second
	}
	b.ResetTimer()
	var all sync.WaitGroup
	for i := range b.N {
		all.Go(func() {
			k, err := waiter.Acquire(b.Context(), fmt.Sprintf("lock-%d", i))
			if assert.NoError(b, err) {
				assert.NoError(b, k.Release(b.Context()))
			}
		})
	}
	time.Sleep(wait)
	per, sent := float64(heap()-before)/float64(b.N), commands(b, c)
	time.Sleep(wait)
	sent = commands(b, c) - sent
	released := time.Now()
	each(b.N, func(i int) { assert.NoError(b, locks[i].Release(b.Context())) })
	all.Wait()
	b.StopTimer()
	b.ReportMetric(per, "B/waiter")
	b.ReportMetric(float64(sent)/wait.Seconds(), "commands/s")
	b.ReportMetric(float64(time.Since(released).Microseconds())/float64(b.N), "µs/hand-over")
}

// each calls do for 0 to n-1 from a few goroutines.
func each(n int, do func(i int)) {
	const workers = 64
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			for i := w; i < n; i += workers {
				do(i)
			}
		})
	}
	wg.Wait()
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// commands returns how many commands the nodes have executed, those of scripts included.
func commands(tb testing.TB, c *nodes.Cluster) (sum int) {
	tb.Helper()
	for _, n := range c.Nodes() {
		text, err := redis.String(n.Do("INFO", "stats"))
		require.NoError(tb, err)
		processed, ok := info.Parse(text).Int("total_commands_processed")
		require.True(tb, ok)
		sum += int(processed)
	}
	return sum
}
