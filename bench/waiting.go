package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

// A figure is a line of the table about waiting: what is no time per pair.
type figure struct {
	title        string
	ours, theirs string
	ratio        string
	note         string
}

// A scene makes figures.
type scene struct {
	key, title string
	play       func(ctx context.Context) ([]figure, error)
}

// longestDelay is that of redsync and of ours between two tries.
const longestDelay = 250 * time.Millisecond

// opener connects one client; clients of a scene stand for processes.
type opener func() (locks, error)

func openAll(open opener, n int) (all []locks, closeAll func() error, err error) {
	closeAll = func() error {
		var wg sync.WaitGroup
		errs := make([]error, len(all))
		for i, l := range all {
			wg.Go(func() { errs[i] = l.close() })
		}
		wg.Wait()
		return errors.Join(errs...)
	}
	for range n {
		l, err := open()
		if err != nil {
			return nil, nil, errors.Join(err, closeAll())
		}
		all = append(all, l)
	}
	return all, closeAll, nil
}

// handOffs lets two clients hand one lock to and fro, count times, on each of several names at once. A latency goes
// from the return of the release to the return of the acquire that waits.
func handOffs(ctx context.Context, open opener, names, count int) (latencies []time.Duration, err error) {
	clients, closeAll, err := openAll(open, 2)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeAll()) }()
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards latencies and errs
		errs []error
	)
	for range names {
		wg.Go(func() {
			own, err := handToAndFro(ctx, clients, freshName(), count)
			mu.Lock()
			defer mu.Unlock()
			latencies, errs = append(latencies, own...), append(errs, err)
		})
	}
	wg.Wait()
	return latencies, errors.Join(errs...)
}

func handToAndFro(ctx context.Context, clients []locks, name string, count int) (latencies []time.Duration, err error) {
	k, err := clients[0].wait(ctx, name)
	if err != nil {
		return nil, err
	}
	type arrival struct {
		k   held
		err error
		at  time.Time
	}
	for i := range count {
		got := make(chan arrival, 1)
		go func() {
			next, err := clients[(i+1)%2].wait(ctx, name)
			got <- arrival{next, err, time.Now()}
		}()
		// Long enough that the other one has tried, in vain, and at any moment between two of its tries.
		time.Sleep(4*time.Millisecond + rand.N(longestDelay))
		if err := k.release(ctx); err != nil {
			return nil, err
		}
		released := time.Now()
		a := <-got
		if a.err != nil {
			return nil, a.err
		}
		// The waiter may be there before the release returns, as that awaits a quorum.
		latencies = append(latencies, max(0, a.at.Sub(released)))
		k = a.k
	}
	return latencies, k.release(ctx)
}

// waitingCost returns how many commands a second, to all nodes together, one of several waiters on a held lock costs.
func waitingCost(ctx context.Context, open opener, addrs []string, clients, waiters int, d time.Duration) (_ float64, err error) {
	all, closeAll, err := openAll(open, clients+1)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, closeAll()) }()
	name := freshName()
	// Held for longer than the measurement takes: the waiters must not meet its end.
	k, err := all[clients].try(ctx, name)
	if err != nil {
		return 0, err
	}
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	for w := range waiters {
		wg.Go(func() {
			if k, err := all[w%clients].wait(waiting, name); err == nil {
				_ = k.release(ctx) // the count is wrong then, and said to be below
			}
		})
	}
	time.Sleep(min(time.Second, d/2)) // the first tries and subscriptions are over
	before, err := executed(addrs)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	time.Sleep(d)
	after, err := executed(addrs)
	if err != nil {
		return 0, err
	}
	elapsed := time.Since(start)
	if waiting.Err() == nil {
		err = k.release(ctx) // says if it was lost meanwhile
	}
	cancel()
	wg.Wait()
	return float64(after-before) / elapsed.Seconds() / float64(waiters), err
}

// scenes are those that compare waiting.
func scenes(n *nodes, quick bool) []scene {
	five := n.healthy
	handed, span := 80, 2500*time.Millisecond
	if quick {
		handed, span = 2, 400*time.Millisecond
	}
	us, them := openedOurs(five), openedRedigo(five)
	return []scene{{key: "hand-off", title: "hand-off between two processes", play: func(ctx context.Context) ([]figure, error) {
		const names = 8 // at once: most of the time nothing happens
		ours, err := handOffs(ctx, us, names, handed)
		if err != nil {
			return nil, err
		}
		theirs, err := handOffs(ctx, them, names, handed)
		if err != nil {
			return nil, err
		}
		line := func(what string, q float64) figure {
			a, b := quantile(ours, q), quantile(theirs, q)
			return figure{
				title: "hand-off between two processes, " + what, ours: show(a), theirs: show(b), ratio: ratio(float64(b) / float64(a)),
				note: fmt.Sprintf("%d hand-offs each", len(ours)),
			}
		}
		return []figure{line("median", 0.5), line("p99", 0.99), line("longest", 1)}, nil
	}}, {key: "commands", title: "32 waiters on a held lock", play: func(ctx context.Context) (figures []figure, err error) {
		for _, clients := range []int{32, 1} {
			// Longer than the TTL would let: with it, the holder would have to be renewed.
			d := min(2*span, lockTTL*6/10)
			a, err := waitingCost(ctx, us, five, clients, 32, d)
			if err != nil {
				return nil, err
			}
			b, err := waitingCost(ctx, them, five, clients, 32, d)
			if err != nil {
				return nil, err
			}
			figures = append(figures, figure{
				title: fmt.Sprintf("commands/s per waiter, 32 waiters in %d process%s", clients, strings.Repeat("es", min(1, clients-1))),
				ours:  fmt.Sprintf("%.2f", a), theirs: fmt.Sprintf("%.2f", b), ratio: ratio(b / a), note: "to all five nodes together",
			})
		}
		return figures, nil
	}}, {key: keyClusterCost, title: "the cost of a lock on a Redis Cluster", play: func(ctx context.Context) ([]figure, error) {
		return shardedCosts(ctx, n.sharded)
	}}}
}
