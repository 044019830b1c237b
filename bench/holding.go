package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

const aboutHolding = `One process holds one lock in Do, with a TTL of %v, and is otherwise idle. The servers count for %v, and the
figures are sums over all of them. Commands include those within scripts and those that set up a connection. Sentinels also talk
among themselves, so we subtract the counts of an idle setup, which can be off by some tenths. There are no replicas.
Do also [watches its lock](guarantees.md#12-a-holder-learns-of-a-loss-promptly), so renewals are only a part of the commands.`

// A deployment is a running setup of servers that counts as one node.
type deployment struct {
	address            string // as a Locker takes it
	masters, sentinels []string
}

// A setup is a kind of deployment, with the guards that are measured on it.
type setup struct {
	title  string
	start  func(lab *servers.Lab) (deployment, error)
	guards []guard
}

type guard struct {
	title  string
	option redlock.Option
}

func deploySingle(lab *servers.Lab) (deployment, error) {
	s, err := lab.Server("loglevel warning")
	if err != nil {
		return deployment{}, err
	}
	return deployment{address: s.Addr(), masters: []string{s.Addr()}}, nil
}

// sentinelsMaster is the name under which the Sentinels know their master.
const sentinelsMaster = "locks"

func deploySentinels(lab *servers.Lab) (deployment, error) {
	g, err := lab.Group(sentinelsMaster, 0, 3, "loglevel warning")
	if err != nil {
		return deployment{}, err
	}
	sentinels := servers.Addrs(g.Sentinels)
	address := "redis+sentinel://" + strings.Join(sentinels, ",") + "/" + sentinelsMaster
	return deployment{address: address, masters: []string{g.Master.Addr()}, sentinels: sentinels}, nil
}

func deployShards(lab *servers.Lab) (deployment, error) {
	c, err := lab.Cluster(3, 0, "loglevel warning")
	if err != nil {
		return deployment{}, err
	}
	return deployment{address: c.Addrs()[0], masters: c.Addrs()}, nil
}

// traffic is what servers have counted, in total or per second.
type traffic struct{ commands, connections float64 }

func readTraffic(addrs []string) (sum traffic, _ error) {
	for _, addr := range addrs {
		text, err := readInfo(addr, "stats")
		if err != nil {
			return sum, err
		}
		fields := info.Parse(text)
		commands, hasCommands := fields.Int("total_commands_processed")
		connections, hasConnections := fields.Int("total_connections_received")
		if !hasCommands || !hasConnections {
			return sum, fmt.Errorf("%s does not count its commands and connections", addr)
		}
		sum.commands += float64(commands)
		sum.connections += float64(connections)
	}
	return sum, nil
}

// beyond returns by how much t exceeds other, divided by seconds. Noise cannot make it negative.
func (t traffic) beyond(other traffic, seconds float64) traffic {
	return traffic{max(0, t.commands-other.commands) / seconds, max(0, t.connections-other.connections) / seconds}
}

// A serverLoad is the traffic of a deployment.
type serverLoad struct{ masters, sentinels traffic }

func (l serverLoad) beyond(other serverLoad, seconds float64) serverLoad {
	return serverLoad{l.masters.beyond(other.masters, seconds), l.sentinels.beyond(other.sentinels, seconds)}
}

func (d deployment) read() (serverLoad, error) {
	masters, errMasters := readTraffic(d.masters)
	sentinels, errSentinels := readTraffic(d.sentinels)
	return serverLoad{masters, sentinels}, errors.Join(errMasters, errSentinels)
}

// watch returns what the servers count in span.
func (d deployment) watch(ctx context.Context, span time.Duration) (serverLoad, error) {
	before, errBefore := d.read()
	if err := pause(ctx, span); err != nil {
		return serverLoad{}, err
	}
	after, errAfter := d.read()
	return after.beyond(before, 1), errors.Join(errBefore, errAfter)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A holding is one row of the table: a holder on a deployment of its own.
type holding struct {
	title     string
	sentinels bool
	load      serverLoad // per second
	missed    error      // why the lock was not held throughout, which a busy machine can cause
	err       error
}

// measure holds a lock on d, and compares its servers with those of idle. Both are read in the same
// way, so the commands and connections of the measurement cancel out.
func (h *holding) measure(ctx context.Context, d, idle deployment, g guard, ttl, span time.Duration) (err error) {
	// On a Redis Cluster the hash tag keeps all locks on one master, and elsewhere it has no effect.
	locker, err := redlock.New([]string{d.address}, redlock.WithTTL(ttl), redlock.WithKeyPrefix("{locks}:"), g.option)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locker.Close()) }()
	limited, cancel := context.WithTimeout(ctx, 2*ttl+span+3*replyPatience)
	defer cancel()
	h.missed = locker.Do(limited, freshName(), func(ctx context.Context, _ *redlock.Lock) error {
		// This lets connecting and the first renewal pass, and puts the ends of the span between renewals.
		if err := pause(ctx, ttl/2); err != nil {
			return err
		}
		var (
			wg      sync.WaitGroup
			base    serverLoad
			errBase error
		)
		wg.Go(func() { base, errBase = idle.watch(ctx, span) })
		total, errTotal := d.watch(ctx, span)
		wg.Wait()
		h.load = total.beyond(base, span.Seconds())
		return errors.Join(errTotal, errBase)
	}, redlock.WithWaitForGuard(true))
	return ctx.Err()
}

// holdingCosts measures all rows at once, so that the guards' first pauses overlap.
func holdingCosts(ctx context.Context, _ *nodes, quick bool, _ logf) (table, error) {
	ttl, span := redlock.DefaultTTL, 2*redlock.DefaultTTL
	if quick {
		ttl, span = time.Second, time.Second
	}
	none := guard{"no guard", redlock.WithFailoverGuard(0)}
	restart := guard{"restart guard", redlock.WithRestartGuard(ttl)}
	failover := guard{"failover guard", redlock.WithFailoverGuard(ttl)}
	var (
		wg   sync.WaitGroup
		rows []*holding
	)
	for _, s := range []setup{
		{"one Redis", deploySingle, []guard{none, restart, failover}},
		{"behind 3 Sentinels", deploySentinels, []guard{none, failover}},
		{"Redis Cluster of 3 shards", deployShards, []guard{none, failover}},
	} {
		for _, g := range s.guards {
			h := &holding{title: s.title + ", " + g.title}
			rows = append(rows, h)
			wg.Go(func() { h.err = h.run(ctx, s, g, ttl, span) })
		}
	}
	wg.Wait()
	t := table{title: "What a holder costs the servers", about: fmt.Sprintf(aboutHolding, ttl, span)}
	for _, h := range rows {
		if h.err != nil {
			return t, fmt.Errorf("%s: %w", h.title, h.err)
		}
		h.addTo(&t)
	}
	return t, nil
}

// run starts the servers of a row. Each row has its own idle servers, because their counters would
// otherwise include the readings of other rows.
func (h *holding) run(ctx context.Context, s setup, g guard, ttl, span time.Duration) (err error) {
	var (
		lab     servers.Lab
		wg      sync.WaitGroup
		idle    deployment
		errIdle error
	)
	defer func() { err = errors.Join(err, lab.Close()) }()
	wg.Go(func() { idle, errIdle = s.start(&lab) })
	d, err := s.start(&lab)
	wg.Wait()
	if err := errors.Join(err, errIdle); err != nil {
		return err
	}
	h.sentinels = len(d.sentinels) > 0
	return h.measure(ctx, d, idle, g, ttl, span)
}

func (h *holding) addTo(t *table) {
	if h.missed != nil {
		t.set(h.title, "commands/s", "not measured: %s", oneLine(h.missed))
		return
	}
	t.set(h.title, "commands/s", "%.1f", h.load.masters.commands)
	t.set(h.title, "new connections/s", "%.2f", h.load.masters.connections)
	if h.sentinels {
		t.set(h.title, "Sentinels: commands/s", "%.1f", h.load.sentinels.commands)
		t.set(h.title, "Sentinels: new connections/s", "%.2f", h.load.sentinels.connections)
	}
}
