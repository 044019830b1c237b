package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
)

const aboutTries = `If several callers try to take a free lock at the same moment, they can split the nodes' votes so that nobody gets it. In each of %d
rounds, every caller makes one attempt, and all callers start within 2 ms. Each caller is next to one node, and a millisecond away
from the others.

A cell gives the number of rounds in which nobody got the lock. In brackets is the median time until the last caller of a round had
its result.`

func simultaneousTries(ctx context.Context, n *nodes, quick bool, _ logf) (t table, err error) {
	rounds := 200
	if quick {
		rounds = 10
	}
	var far []string
	for _, addr := range n.healthy {
		p, errStart := proxy.Start(addr)
		if errStart != nil {
			return t, errStart
		}
		defer func() { err = errors.Join(err, p.Close()) }()
		p.Delay(proxy.Upstream, time.Millisecond)
		far = append(far, p.Addr())
	}
	t = table{title: "Simultaneous tries", about: fmt.Sprintf(aboutTries, rounds)}
	for _, size := range []struct{ nodes, callers int }{{3, 3}, {5, 10}} {
		openers := map[string][]opener{}
		for caller := range size.callers {
			addrs, near := slices.Clone(far[:size.nodes]), caller%size.nodes
			addrs[near] = n.healthy[near]
			openers[nameOurs] = append(openers[nameOurs], openedOurs(addrs))
			openers[nameRedsync] = append(openers[nameRedsync], openedRedigo(addrs))
		}
		for _, subject := range []string{nameOurs, nameRedsync} {
			nobody, took, err := tryTogether(ctx, openers[subject], rounds)
			if err != nil {
				return t, err
			}
			t.set(fmt.Sprintf("%d nodes, %d callers", size.nodes, size.callers), subject, "%d (%s)", nobody, show(took))
		}
	}
	return t, nil
}

// tryTogether returns how many rounds had no winner, and the median duration of a round.
func tryTogether(ctx context.Context, openers []opener, rounds int) (nobody int, took time.Duration, err error) {
	var callers []locks
	for _, open := range openers {
		l, errOpen := open()
		if errOpen != nil {
			return 0, 0, errOpen
		}
		defer func() { err = errors.Join(err, l.close()) }()
		if err := pair(ctx, l, freshName()); err != nil {
			return 0, 0, err
		}
		callers = append(callers, l)
	}
	var durations []time.Duration
	for range rounds {
		name, began := freshName(), time.Now()
		errs := make([]error, len(callers))
		var tries sync.WaitGroup
		for i, l := range callers {
			tries.Go(func() {
				time.Sleep(rand.N(2 * time.Millisecond))
				_, errs[i] = l.try(ctx, name) // The lock ends with its TTL.
			})
		}
		tries.Wait()
		durations = append(durations, time.Since(began))
		if !slices.Contains(errs, nil) {
			nobody++
		}
	}
	return nobody, median(durations), ctx.Err()
}
