package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/redquorum/go-redlock/redlock"
)

const (
	rushDistance = time.Millisecond // one of distances
	rushClients  = 5
	rushHold     = 25 * time.Millisecond
	rushWait     = 500 * time.Millisecond
	rushTries    = 4 // They take redsync about as long.

	// rushCycle is a hold, the release that wakes a waiter, and that waiter's attempt.
	rushCycle = rushHold + 2*rushDistance
)

const aboutRush = `This table shows what happens under overload, when more callers want a lock than it can serve. Requests for one name arrive at %d
clients at random times. Each request waits for up to %s, and if it gets the lock, holds it for %s. The three servers are %s away,
so the lock can serve at most %.0f requests a second, which is its *capacity*. The rows give the rate at which requests arrive.

"Holds/s" counts the requests that got the lock. "Commands/s" counts the commands on all nodes, including those that scripts run.
"Outages" counts the calls of go-redlock that ended with ` + "`ErrNoQuorum`" + `.

redsync runs on the Redis client rueidis, with fail-fast, so each attempt returns once a quorum has replied. Its callers give up
after %d attempts with the default retry delays, so that they wait about as long as go-redlock's callers. The benchmark limits their
attempts rather than their time, because redsync gets the lock less often if a deadline cuts its attempts short.`

// A rush is what has become of the requests for one name.
type rush struct {
	rate     float64 // holds a second
	commands float64 // of all nodes, a second
	outages  int64
}

func rushes(ctx context.Context, n *nodes, quick bool, progress logf) (table, error) {
	length := 8 * time.Second
	if quick {
		length = 100 * time.Millisecond
	}

	addrs := n.distant[rushDistance][:3]
	subjects := []peer{
		{nameOurs, openedOurs(addrs, redlock.WithMaxWait(rushWait))},
		{"redsync", openedLeanRedsyncRueidis(addrs, redsync.WithFailFast(true), redsync.WithTries(rushTries))},
	}

	about := fmt.Sprintf(aboutRush, rushClients, rushWait, rushHold, rushDistance, 1/rushCycle.Seconds(), rushTries)
	t := table{title: "A rush", about: about}
	for _, load := range []int{1, 10, 50} {
		row := fmt.Sprintf("%d × the capacity", load)
		for _, subject := range subjects {
			progress("    %s, %s", row, subject.name)
			r, err := rushAt(ctx, subject.open, rushCycle/time.Duration(load), length, n.healthy[:3])
			if err != nil {
				return t, fmt.Errorf("%s, %s: %w", row, subject.name, err)
			}

			t.set(row, subject.name+", holds/s", "%.0f", r.rate)
			t.set(row, subject.name+", commands/s", "%.0f", r.commands)
			if subject.name == nameOurs {
				t.set(row, "outages", "%d", r.outages)
			}
		}
	}
	return t, nil
}

// rushAt sends requests with a mean gap between them, whatever becomes of the earlier ones. It measures
// for some length of time once the queue is full, and counts the commands of the nodes at addrs.
func rushAt(ctx context.Context, open opener, gap, length time.Duration, addrs []string) (r rush, err error) {
	clients, closeAll, err := openAll(open, rushClients)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, closeAll()) }()
	for _, l := range clients {
		_ = pair(ctx, l, freshName()) // This only connects.
	}

	var (
		requests       sync.WaitGroup
		holds, outages atomic.Int64
	)
	name := freshName()
	request := func() {
		// The clients limit their waits. A context that cannot be cancelled is the fastest for rueidis.
		k, err := clients[rand.N(len(clients))].wait(context.WithoutCancel(ctx), name)
		if errors.Is(err, redlock.ErrNoQuorum) {
			outages.Add(1)
		}
		if err == nil {
			holds.Add(1)
			time.Sleep(rushHold)
			_ = k.release(ctx) // What a failed release costs shows in the rate.
		}
	}

	// The requests keep to a schedule, because a sleep can take longer than the gap.
	sendFor := func(d time.Duration) {
		due := time.Now()
		for end := due.Add(d); due.Before(end) && ctx.Err() == nil; {
			requests.Go(request)
			due = due.Add(time.Duration(rand.ExpFloat64() * float64(gap)))
			time.Sleep(time.Until(due))
		}
	}
	defer requests.Wait()

	sendFor(min(2*rushWait, length))
	before, err := executed(addrs)
	if err != nil {
		return r, err
	}

	holds.Store(0)
	began := time.Now()
	sendFor(length)
	held, seconds := holds.Load(), time.Since(began).Seconds()
	after, err := executed(addrs)

	requests.Wait()
	return rush{rate: float64(held) / seconds, commands: float64(after-before) / seconds, outages: outages.Load()}, err
}
