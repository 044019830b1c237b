package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/redquorum/go-redlock/internal/info"
)

const aboutContentionOnFive = "The clients are as above, but each lock is on five nodes."

const aboutContention = `In this test, all clients acquire and release the same lock in a loop. With redsync or redislock, the client that has just released
the lock usually gets it again at once, because the others are sleeping between their retries. Those libraries therefore show many
acquisitions, but few changes of holder.

To save memory, the rueidis clients of redsync have smaller buffers in this test.

"Commands each" counts the commands for one acquisition on all nodes, including those that scripts run. "Shares" gives the
acquisitions of the least and the most successful client as multiples of the average, so 1.00 – 1.00 is perfectly fair. For each
number of clients, the peer with the most acquisitions is bold.`

// A contest is what became of many clients that competed for one lock, each as in a process of its own.
type contest struct {
	rate              float64 // acquisitions a second
	changes           float64 // of holder, a second
	commands          float64 // for each acquisition, to all nodes together
	smallest, largest float64 // share of a client, over its fair share
	failures          int64   // of acquires and releases, which time out on a busy machine
}

func (c contest) failed() string {
	if c.failures == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d failed)", c.failures)
}

func contestsOnOne(ctx context.Context, n *nodes, quick bool, progress logf) (table, error) {
	one := n.healthy[:1]
	t := table{title: "One lock, many clients, on one node", about: aboutContention}
	err := contests(ctx, &t, one, quick, progress, []peer{
		{nameRueidis, openedLeanRedsyncRueidis(one)},
		{nameRueidislock, openedRueidislock(one[0])},
		{nameBSM, openedBSM(one[0], 1)},
	})
	return t, err
}

func contestsOnFive(ctx context.Context, n *nodes, quick bool, progress logf) (table, error) {
	t := table{title: "One lock, many clients, on five nodes", about: aboutContentionOnFive}
	err := contests(ctx, &t, n.healthy, quick, progress, []peer{
		{nameRueidisFailFast, openedLeanRedsyncRueidis(n.healthy, redsync.WithFailFast(true))},
		{nameFailFast, openedRedigo(n.healthy, redsync.WithFailFast(true))},
	})
	return t, err
}

// contests lets our clients, and then those of each peer, compete for one lock.
func contests(ctx context.Context, t *table, addrs []string, quick bool, progress logf, peers []peer) error {
	d := 2500 * time.Millisecond
	if quick {
		d = 60 * time.Millisecond
	}
	all := append([]peer{{nameOurs, openedOurs(addrs)}}, peers...)
	for _, clients := range []int{2, 32, 256} {
		results, rates := make([]contest, len(all)), make([]float64, len(all))
		for i, p := range all {
			c, err := compete(ctx, p.open, clients, d, addrs)
			if err != nil {
				return fmt.Errorf("%d clients of %s: %w", clients, p.name, err)
			}
			progress("    %d clients, %s: %.0f acquisitions/s", clients, p.name, c.rate)
			results[i], rates[i] = c, c.rate
		}
		for i, c := range results {
			row := fmt.Sprintf("%d clients, %s", clients, all[i].name)
			t.set(row, "acquisitions/s", "%s%s", showRate(rates, i), c.failed())
			t.set(row, "changes of holder/s", "%.0f", c.changes)
			t.set(row, "commands each", "%.1f", c.commands)
			t.set(row, "shares", "%.2f – %.2f", c.smallest, c.largest)
		}
	}
	return nil
}

func compete(ctx context.Context, open opener, clients int, d time.Duration, addrs []string) (c contest, err error) {
	all, closeAll, err := openAll(open, clients)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, closeAll()) }()
	// rueidis has connected by now. The others do so here, one by one, or they would overflow the
	// servers' backlog during the measurement. A client that fails here connects in the loop.
	for _, l := range all {
		_ = pair(ctx, l, freshName())
	}
	return contend(ctx, all, 0, d, addrs)
}

// contend lets clients that are connected compete for a time. It counts the commands of the nodes at addrs.
func contend(ctx context.Context, all []locks, hold, d time.Duration, addrs []string) (contest, error) {
	name, clients := freshName(), len(all)
	taken := make([]atomic.Int64, clients)
	var last, changes, failures atomic.Int64
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for i, l := range all {
		wg.Go(func() {
			for limited.Err() == nil {
				k, err := l.wait(limited, name)
				if err != nil {
					if limited.Err() == nil {
						failures.Add(1)
					}
					continue
				}
				taken[i].Add(1)
				if last.Swap(int64(i)) != int64(i) {
					changes.Add(1)
				}
				time.Sleep(hold)
				if err := k.release(ctx); err != nil && limited.Err() == nil {
					failures.Add(1)
				}
			}
		})
	}
	time.Sleep(d / 4) // until all are waiting
	// Reading can be slow, so the counters are reset after it, when the clock starts.
	before, err := executed(addrs)
	for i := range taken {
		taken[i].Store(0)
	}
	changes.Store(0)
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
	some := max(1, total) // A short run on a busy machine can have no acquisition.
	fair := some / float64(clients)
	return contest{
		rate: total / elapsed, changes: changed / elapsed, commands: float64(after-before) / some,
		smallest: slices.Min(counts) / fair, largest: slices.Max(counts) / fair, failures: failures.Load(),
	}, errors.Join(err, err2)
}

// executed returns how many commands the nodes have executed, those of scripts included.
func executed(addrs []string) (sum int, err error) {
	for _, addr := range addrs {
		text, err := readInfo(addr, "stats")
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
