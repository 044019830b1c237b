package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
)

const (
	badServerDistance = 100 * time.Millisecond
	longHolds         = 24 // on so many names at once
	busyClients       = 8
	busyHold          = 5 * time.Millisecond
)

const aboutBadServer = `This table shows how quickly a lock passes from one client to the next while one of three servers has crashed, hangs or is far away.
redsync has its default retry delays, and returns once a quorum has replied (fail-fast). It runs on the Redis client rueidis.

For the first two columns, %d locks are each held for about %s, and each has one waiter. The server goes bad a second before the
locks are released. The columns give the median and the longest time from the start of a release until the waiter has the lock.

For the last three columns, %d clients compete for one name in a loop, in two separate runs. In the run "with holds", a client keeps
the lock for %s each time. In the run "without", it releases the lock at once.

"Shares" shows how evenly the clients got the lock in the run with holds. It gives the acquisitions of the least and the most
successful client as multiples of the average, so 1.00 – 1.00 is perfectly fair. redsync gets more locks a second in the cases
where one client keeps winning while the others sleep.`

// A serverFault makes the last server of a cluster bad.
type serverFault struct {
	name  string
	begin func(c *cluster, front *proxy.Proxy) error

	// proxied says that clients reach the server through front, which costs time.
	proxied bool
}

var serverFaults = []serverFault{
	{name: "healthy", begin: func(*cluster, *proxy.Proxy) error { return nil }},
	{name: "crashed", begin: func(c *cluster, _ *proxy.Proxy) error { return c.servers[len(c.servers)-1].Kill() }},
	{name: "hung", begin: func(c *cluster, _ *proxy.Proxy) error { return c.hang(1) }},
	{name: fmt.Sprint(badServerDistance, " away"), proxied: true, begin: func(_ *cluster, front *proxy.Proxy) error {
		front.Delay(proxy.Downstream, badServerDistance)
		return nil
	}},
}

// badServerTimes are the lengths of the measurements for one fault.
type badServerTimes struct{ longHold, busy time.Duration }

func oneBadServer(ctx context.Context, _ *nodes, quick bool, progress logf) (table, error) {
	times := badServerTimes{longHold: 7 * time.Second, busy: 2500 * time.Millisecond}
	if quick {
		times = badServerTimes{longHold: 1100 * time.Millisecond, busy: 60 * time.Millisecond}
	}

	t := table{title: "One bad server of three", about: fmt.Sprintf(aboutBadServer, longHolds, times.longHold, busyClients, busyHold)}
	for _, fault := range serverFaults {
		for _, subject := range []string{nameOurs, "redsync"} {
			row := fault.name + ", " + subject
			progress("    %s", row)
			if err := besideFault(ctx, &t, row, subject == nameOurs, fault, times); err != nil {
				return t, fmt.Errorf("%s: %w", row, err)
			}
		}
	}
	return t, nil
}

// besideFault fills one row, on servers of its own.
func besideFault(ctx context.Context, t *table, row string, isOurs bool, fault serverFault, times badServerTimes) (err error) {
	c, err := startCluster(3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()

	good, bad := c.addrs[:2:2], c.addrs[2]
	front, err := proxy.Start(bad)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, front.Close()) }()
	if fault.proxied {
		bad = front.Addr()
	}

	open := openedLeanRedsyncRueidis(append(good, bad), redsync.WithFailFast(true))
	if isOurs {
		open = openedOurs(append(good, bad))
		if err := awaitFirstPauses(ctx, c.addrs); err != nil {
			return err
		}
	}
	clients, closeAll, err := openAll(open, busyClients)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeAll()) }()

	delays, err := waitBehindLongHolds(ctx, clients[0], clients[1], times.longHold, func() error { return fault.begin(c, front) })
	if err != nil {
		return err
	}
	t.set(row, "a waiter, median", "%s", show(median(delays)))
	t.set(row, "longest", "%s", show(quantile(delays, 1)))

	withHold, err := contend(ctx, clients, busyHold, times.busy, good)
	if err != nil {
		return err
	}
	t.set(row, "locks/s with holds", "%.0f%s", withHold.rate, withHold.failed())
	t.set(row, "shares", "%.2f – %.2f", withHold.smallest, withHold.largest)

	withoutHold, err := contend(ctx, clients, 0, times.busy, good)
	t.set(row, "locks/s without", "%.0f%s", withoutHold.rate, withoutHold.failed())
	return err
}

// waitBehindLongHolds returns, for each of several names, how long the waiter has taken to get the
// lock once its release had begun. It calls beginFault a second before the first release.
func waitBehindLongHolds(ctx context.Context, holder, waiter locks, hold time.Duration, beginFault func() error) ([]time.Duration, error) {
	delays, errs := make([]time.Duration, longHolds), make([]error, longHolds)
	var names sync.WaitGroup
	for i := range longHolds {
		// A release comes at any moment between two tries of a waiter that polls.
		names.Go(func() { delays[i], errs[i] = handOverOnce(ctx, holder, waiter, hold+rand.N(2*longestDelay)) })
	}

	time.Sleep(hold - time.Second)
	err := beginFault()
	names.Wait()
	return delays, errors.Join(append(errs, err)...)
}

func handOverOnce(ctx context.Context, holder, waiter locks, hold time.Duration) (time.Duration, error) {
	name := freshName()
	k, err := holder.wait(ctx, name)
	if err != nil {
		return 0, err
	}

	// A release can fail if the bad server was part of a bare quorum. What that costs shows in the delay.
	var releasedAt time.Time
	var releasing sync.WaitGroup
	releasing.Go(func() {
		time.Sleep(hold)
		releasedAt = time.Now()
		_ = k.release(ctx)
	})

	time.Sleep(hold / 20) // The waiter must not meet the holder's own attempt.
	next, err := waiter.wait(ctx, name)
	arrivedAt := time.Now()
	releasing.Wait()
	if err != nil {
		return 0, err
	}
	_ = next.release(ctx)
	return arrivedAt.Sub(releasedAt), nil
}
