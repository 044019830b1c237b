package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
)

const aboutContention = `Each client acquires and releases the same lock in a loop. A client of redsync or redislock usually wins again at
once, because the others sleep. A share of 1 is fair. Commands are those of all nodes, including those within scripts.`

// A contest is what became of many clients that competed for one lock, each as in a process of its own.
type contest struct {
	rate              float64 // acquisitions a second
	changes           float64 // of holder, a second
	commands          float64 // for each acquisition, to all nodes together
	smallest, largest float64 // share of a client, over its fair share
}

// contests lets clients of each library compete for one lock.
func contests(ctx context.Context, n *nodes, quick bool, progress logf) (table, error) {
	t := table{title: "One lock, many clients", about: aboutContention}
	d := 4 * time.Second
	if quick {
		d = 100 * time.Millisecond
	}
	five := n.healthy
	for _, clients := range []int{2, 32, 256} {
		for _, s := range []peer{
			{nameOurs, func() (locks, error) { return openOurs(five) }},
			{nameRedsync, openedRedigo(five)},
			{nameBSM, openedBSM(five[0], 1)},
			{nameRueidislock, openedRueidislock(five[0])},
		} {
			c, err := compete(ctx, s.open, clients, d, five)
			if err != nil {
				return t, fmt.Errorf("%d clients of %s: %w", clients, s.name, err)
			}
			progress("    %d clients, %s: %.0f acquisitions/s", clients, s.name, c.rate)
			row := fmt.Sprintf("%d clients, %s", clients, s.name)
			t.set(row, "acquisitions/s", "%.0f", c.rate)
			t.set(row, "changes of holder/s", "%.0f", c.changes)
			t.set(row, "commands each", "%.1f", c.commands)
			t.set(row, "shares", "%.2f – %.2f", c.smallest, c.largest)
		}
	}
	return t, nil
}

func compete(ctx context.Context, open opener, clients int, d time.Duration, addrs []string) (c contest, err error) {
	all, closeAll, err := openAll(open, clients)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, closeAll()) }()
	name := freshName()
	taken := make([]atomic.Int64, clients)
	var last, changes atomic.Int64
	failures := make([]error, clients)
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for i, l := range all {
		wg.Go(func() {
			for limited.Err() == nil {
				k, err := l.wait(limited, name)
				if err != nil {
					if limited.Err() == nil {
						failures[i] = err
					}
					return
				}
				taken[i].Add(1)
				if last.Swap(int64(i)) != int64(i) {
					changes.Add(1)
				}
				if err := k.release(ctx); err != nil && limited.Err() == nil {
					failures[i] = err
				}
			}
		})
	}
	time.Sleep(d / 4) // until all are connected, and wait
	for i := range taken {
		taken[i].Store(0)
	}
	changes.Store(0)
	before, err := executed(addrs)
	start := time.Now()
	time.Sleep(d)
	counts := make([]float64, clients)
	total := 0.0
	for i := range taken {
		counts[i] = float64(taken[i].Load())
		total += counts[i]
	}
	elapsed, changed := time.Since(start).Seconds(), float64(changes.Load())
	after, err2 := executed(addrs)
	cancel()
	wg.Wait()
	fair := total / float64(clients)
	return contest{
		rate: total / elapsed, changes: changed / elapsed, commands: float64(after-before) / total,
		smallest: slices.Min(counts) / fair, largest: slices.Max(counts) / fair,
	}, errors.Join(append(failures, err, err2)...)
}

// executed returns how many commands the nodes have executed, those of scripts included.
func executed(addrs []string) (sum int, err error) {
	for _, addr := range addrs {
		text, err := redis.String(command(addr, "INFO", "stats"))
		if err != nil {
			return 0, err
		}
		processed, ok := info.Parse(text).Int("total_commands_processed")
		if !ok {
			return 0, fmt.Errorf("%s does not count its commands", addr)
		}
		sum += int(processed)
	}
	return sum, nil
}
