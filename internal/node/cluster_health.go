package node

import (
	"slices"
	"sync"

	"github.com/redquorum/go-redlock/pool"
)

// health merges the changes of a cluster's servers into those of one node, which has failed for as
// long as any of its servers has.
type health struct {
	report func(pool.Change) // report is nil without a monitor.

	mu        sync.Mutex // mu guards the fields below.
	failed    []*pool.Pool
	last      pool.ChangeKind // last alternates between Failed and Connected.
	pending   []pool.Change
	reporting bool
}

// changed is the monitor of each server.
func (n *direct) changed(p *pool.Pool, change pool.Change) {
	n.health.note(p, change)
	if change.Kind == pool.Failed {
		n.requestRefresh()
	}
}

// forget notes that the node no longer needs a server.
func (h *health) forget(p *pool.Pool) { h.note(p, pool.Change{Kind: pool.Connected}) }

func (h *health) note(p *pool.Pool, change pool.Change) {
	if h.report == nil {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if change.Kind != pool.Quarantined {
		h.failed = slices.DeleteFunc(h.failed, func(other *pool.Pool) bool { return other == p })
		if change.Kind == pool.Failed {
			h.failed = append(h.failed, p)
		}
		if change.Kind == h.last || change.Kind == pool.Connected && len(h.failed) > 0 {
			return
		}
		h.last = change.Kind
	}

	// One goroutine at a time reports, in order, and without the mutex.
	if h.pending = append(h.pending, change); h.reporting {
		return
	}
	for h.reporting = true; len(h.pending) > 0; h.pending = h.pending[1:] {
		next := h.pending[0]
		h.mu.Unlock()
		h.report(next)
		h.mu.Lock()
	}
	h.reporting = false
}
