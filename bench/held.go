package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

const aboutHeld = `One Locker holds and renews the locks on three nodes, with a TTL of 10 s, and is watched for %v. Memory is the
growth of the live heap by then. Commands are those of each node, where a renewal counts as four: the script and three within it.
The larger case needs an otherwise idle machine: without the capacity for their renewals, locks expire.`

func manyHeld(ctx context.Context, n *nodes, quick bool, _ logf) (table, error) {
	counts, d := []int{10_000, 100_000}, 2*lockTTL
	if quick {
		counts, d = []int{1000}, lockTTL/2
	}
	t := table{title: "Many held locks", about: fmt.Sprintf(aboutHeld, d)}
	for _, count := range counts {
		if err := hold(ctx, &t, n.healthy[:3], count, d); err != nil {
			return t, err
		}
	}
	return t, nil
}

// hold holds so many locks for d, and adds a row to t.
func hold(ctx context.Context, t *table, addrs []string, count int, d time.Duration) (err error) {
	locker, err := redlock.New(addrs, redlock.WithTTL(lockTTL), redlock.WithAutoRenew(true))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locker.Close()) }()
	all := make([]*redlock.Lock, count)
	empty := liveHeap()
	if err := forEach(count, func(i int) (err error) {
		all[i], err = locker.Acquire(ctx, freshName())
		return err
	}); err != nil {
		return err
	}
	before, errBefore := executed(addrs)
	time.Sleep(d)
	after, errAfter := executed(addrs)
	lost := 0
	for _, k := range all {
		if k.Err() != nil {
			lost++
		}
	}
	title := fmt.Sprint(count, " locks")
	t.set(title, "memory for each", "%.2f kB", (liveHeap()-empty)/float64(count)/1000)
	t.set(title, "commands/s", "%.0f", float64(after-before)/d.Seconds()/float64(len(addrs)))
	t.set(title, "lost", "%d", lost)
	return errors.Join(errBefore, errAfter, forEach(count, func(i int) error {
		if err := all[i].Release(ctx); !errors.Is(err, redlock.ErrLost) {
			return err
		}
		return nil
	}))
}

// forEach calls do for 0 to n-1, from several goroutines.
func forEach(n int, do func(i int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, 16)
	for g := range errs {
		wg.Go(func() {
			for i := g; i < n && errs[g] == nil; i += len(errs) {
				errs[g] = do(i)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// liveHeap returns the least of a few readings, since each includes what was allocated during its collection.
func liveHeap() float64 {
	var readings []float64
	for range 5 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		readings = append(readings, float64(stats.HeapAlloc))
	}
	return quantile(readings, 0)
}
