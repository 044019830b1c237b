// Package demo shows a lock at work while its nodes fail, and sees whether it was ever held twice.
package demo

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// Options says what to show, and where.
type Options struct {
	Nodes    []string         // addresses of real nodes; none: embedded ones
	Reach    []redlock.Option // how to reach them
	Duration time.Duration
	Out      io.Writer

	// broken gives each contender a lock of its own, to see that it is noticed.
	broken bool
}

const (
	lockers     = 4 // each stands for a process
	perLocker   = 2 // contenders that share one
	contenders  = lockers * perLocker
	ttl         = 2 * time.Second
	nodeTimeout = 250 * time.Millisecond
)

const introduction = `redlock demo: %d %s nodes, %d contenders, one lock

The contenders are in %d Lockers, as if in %[4]d processes. The lock belongs to whoever %d nodes have
granted it to. The holder raises a counter in two steps, with its work in between, so a second
holder would spoil the count.

For %v, nodes are killed and hung, and come back with their data. Ctrl-C ends it early.
A bar is the share of a quarter of a second for which a contender held the lock.
Nodes: %s up  %s killed  %s hung

`

// Run runs the demo until its time is over or ctx ends. It reports whether the lock was held, and never by two at once.
// An error means that the demo could not be run.
func Run(ctx context.Context, o Options) (ok bool, err error) {
	c, err := newCluster(ctx, o.Nodes, o.Reach)
	if err != nil {
		return false, err
	}
	defer c.close()

	silent := slog.New(slog.DiscardHandler) // The picture shows the faults.
	var all [lockers]*redlock.Locker
	for i := range all {
		all[i], err = redlock.New(c.addrs, append([]redlock.Option{redlock.WithTTL(ttl), redlock.WithNodeTimeout(nodeTimeout), redlock.WithLogger(silent)},
			append(slices.Clone(o.Reach), redlock.WithDialer(c.dial))...)...)
		if err != nil {
			return false, err
		}
		defer func() { _ = all[i].Close() }() // what it could not do ends with the TTL
	}

	_, _ = fmt.Fprintf(o.Out, introduction, len(c.nodes), c.kind, contenders, lockers, len(c.nodes)/2+1, o.Duration, None, Killed, Hung)
	show := newTimeline(o.Out, c.nodes)
	guarded := &resource{timeline: show}
	name := "redlock-demo-" + rand.Text()[:8]

	acting, cancel := context.WithTimeout(ctx, o.Duration)
	defer cancel()
	var wg sync.WaitGroup
	for i := range contenders {
		own := name
		if o.broken {
			own += label(i)
		}
		wg.Go(func() { guarded.contend(acting, i, all[i/perLocker], own) })
	}

	for _, f := range plan(len(c.nodes), o.Duration) {
		wg.Go(func() {
			if rest(acting, f.from) {
				c.nodes[f.node].set(f.fault)
				show.tell("node %d %v", f.node+1, f.verb)
				rest(acting, f.until-f.from)
				c.nodes[f.node].set(None)
				show.tell("node %d is back", f.node+1)
			}
		})
	}

	for rest(acting, rowLength) {
		show.row()
	}
	wg.Wait()
	show.row()

	text, ok := guarded.verdict()
	_, _ = fmt.Fprintln(o.Out, "\n"+text)
	return ok, nil
}

// rest returns after d, or false when ctx ends.
func rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
