package exporter

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/onlooker"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	// probeEvery does not follow the interval of the listings, which users raise to spare a large
	// key space. The cost of a probe does not depend on the number of keys.
	probeEvery = 2 * time.Second
	// pauseJitter is by how much two replies may disagree about the end of the same pause.
	pauseJitter = time.Second
)

// A prober notices when a guard begins to pause a node. A listing cannot show that, because a guard
// refuses only acquisitions, and a check costs too much to run every few seconds. The prober only
// decides when to check, so the page and the metrics still come from one consistent report.
// It belongs to one goroutine.
type prober struct {
	set       *node.Set
	pauseEnds []time.Duration // for each node, the end of the last pause that was reported, by set.Clock
	due       lease.Set       // the nodes on which the last probe has found a pause due
}

func newProber(l *redlock.Locker) *prober {
	set := onlooker.Of(node.SetOf(l))
	return &prober{set: set, pauseEnds: make([]time.Duration, len(set.Nodes))}
}

// awaitPause returns when a pause has begun or has begun again, when limit has passed, or when ctx ends.
func (p *prober) awaitPause(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		select {
		case <-time.After(probeEvery):
			if p.foresee(ctx) {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// foresee reads the guard's state on each server that can get locks, because a call would begin a pause.
// It reports whether a pause has begun, has become due, or is due no more. It reports each pause only
// once, so that a long pause does not cause a check after every probe.
func (p *prober) foresee(ctx context.Context) (changed bool) {
	type outlook struct {
		node int
		end  time.Duration // 0 if the server has shown no pause
		due  bool
	}

	var outlooks []*outlook
	var readers sync.WaitGroup
	for list := range p.set.Lists.All {
		part := onlooker.PartOf(p.set, list)
		if !part.Forecasts() {
			continue
		}
		for i := range list.All {
			for _, key := range p.keys(i) {
				o := &outlook{node: i}
				outlooks = append(outlooks, o)
				readers.Go(func() {
					f := part.Forecast(ctx, p.set.Nodes[i].Server(key))
					o.due = f.Due
					if paused, ok := errors.AsType[*pool.PausedError](f.Refusal); ok {
						o.end = p.set.Clock.Elapsed() + paused.Left
					}
				})
			}
		}
	}
	readers.Wait()

	wasDue := p.due
	p.due = 0
	for _, o := range outlooks {
		changed = p.note(o.node, o.end) || changed
		if o.due {
			p.due |= 1 << o.node
		}
	}
	return changed || p.due != wasDue
}

// note reports whether a pause of node i that ends at some time is a new one.
func (p *prober) note(i int, end time.Duration) bool {
	if end <= p.pauseEnds[i]+pauseJitter {
		return false
	}
	p.pauseEnds[i] = end
	return true
}

// keys returns one key for each server of node i that can get locks.
func (p *prober) keys(i int) (keys []string) {
	n := p.set.Nodes[i]
	servers := len(n.Servers())
	if slots.HasTag(p.set.KeyAt(i, p.set.KeyPrefix)) {
		servers = 1 // All locks are in one slot.
	}

	// The search is bounded because a master can lose its last slot meanwhile.
	found := make(map[*pool.Pool]bool)
	for suffix := 0; len(keys) < servers && suffix < 16*slots.Count; suffix++ {
		key := p.set.KeyPrefix + strconv.Itoa(suffix)
		if server := n.Server(key); !found[server] {
			found[server] = true
			keys = append(keys, key)
		}
	}
	return keys
}
