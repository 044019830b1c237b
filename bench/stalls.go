package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
)

const (
	stallLength    = 900 * time.Millisecond
	stallEvery     = 2 * time.Second
	triesPerSecond = 100
)

const aboutStalls = `In this test, both libraries lock on the same single node, which is stopped %d times, for %s in every %s. Meanwhile each library
tries to lock %d new names a second, with one attempt for each name, and releases the locks that it gets.

Each row is for a different round-trip time to the node. The figures are the percentage of attempts that got their lock. Most of
the other attempts timed out while the node was stopped.`

func stalls(ctx context.Context, n *nodes, quick bool, _ logf) (table, error) {
	count := 5
	if quick {
		count = 1
	}
	t := table{title: "A node that stalls", about: fmt.Sprintf(aboutStalls, count, stallLength, stallEvery, triesPerSecond)}
	for _, distance := range []time.Duration{time.Millisecond, 50 * time.Millisecond, 300 * time.Millisecond} {
		shares, err := tryThroughStalls(ctx, n.sick, distance, count)
		if err != nil {
			return t, err
		}
		for i, subject := range []string{nameOurs, nameRedsync} {
			t.set(fmt.Sprintf("%s away", distance), subject, "%.0f %%", 100*shares[i])
		}
	}
	return t, nil
}

// tryThroughStalls returns the shares of our tries and of redsync's that succeed on the cluster's last node.
func tryThroughStalls(ctx context.Context, c *cluster, distance time.Duration, count int) (shares [2]float64, err error) {
	p, err := proxy.Start(c.addrs[len(c.addrs)-1])
	if err != nil {
		return shares, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	p.Delay(proxy.Downstream, distance)
	addrs := []string{p.Addr()}
	var subjects [2]locks
	for i, open := range []opener{openedOurs(addrs), openedRedigo(addrs)} {
		if subjects[i], err = open(); err != nil {
			return shares, err
		}
		defer func() { err = errors.Join(err, subjects[i].close()) }()
	}
	// sideBySide also runs before the stalls, so that both subjects have their connections.
	sideBySide := func(length time.Duration) {
		var both sync.WaitGroup
		for i, l := range subjects {
			both.Go(func() { shares[i] = trySteadily(ctx, l, length) })
		}
		both.Wait()
	}
	sideBySide(stallEvery)
	var trying sync.WaitGroup
	trying.Go(func() { sideBySide(time.Duration(count) * stallEvery) })
	for range count {
		time.Sleep(stallEvery / 4)
		err = errors.Join(err, c.hang(1))
		time.Sleep(stallLength)
		err = errors.Join(err, c.wake())
		time.Sleep(stallEvery*3/4 - stallLength)
	}
	trying.Wait()
	return shares, errors.Join(err, ctx.Err())
}

// trySteadily returns the share of its tries that succeed. No try waits for the one before it.
func trySteadily(ctx context.Context, l locks, length time.Duration) float64 {
	const every = time.Second / triesPerSecond
	var (
		tries sync.WaitGroup
		won   atomic.Int64
	)
	total := int(length / every)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for range total {
		<-tick.C
		tries.Go(func() {
			if k, err := l.try(ctx, freshName()); err == nil {
				won.Add(1)
				_ = k.release(ctx) // It fails during a stall, and the key then ends with its TTL.
			}
		})
	}
	tries.Wait()
	return float64(won.Load()) / float64(total)
}
