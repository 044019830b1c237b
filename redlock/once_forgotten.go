package redlock

import (
	"context"
	"fmt"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/poolhooks"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// This file gathers the facts for the rule "forgotten" of package job.

// noteRestarts tells the rules which nodes are too young to remember every run that counts, and returns them.
// A loss of keys counts as a restart if it is known to have come since then.
func (c *jobCall) noteRestarts() (young lease.Set) {
	if c.config.RisksRepeat() {
		return 0
	}

	for i, n := range c.locker.nodes {
		server := n.Server(c.keys[0]).Readiness(0)
		// A cluster's master may have paused another slot only; see [jobCall.hasYoungSlot].
		if c.hasStarted(server) || (c.hasLost(server) && len(n.Servers()) < 2) {
			young |= 1 << i
		}
	}
	c.rules.Restarted(c.locker.set.Lists, young|c.youngSlots, c.remnants())
	return young
}

func (c *jobCall) hasStarted(server poolhooks.Readiness) bool {
	return server.KnowsStart && server.StartedAt > c.rules.EarliestRun()
}

func (c *jobCall) hasLost(server poolhooks.Readiness) bool {
	return server.LostAfter != 0 && server.LostAfter > c.rules.EarliestRun()
}

// noteBeforeAttempt tells the rules of the losses that the Locker knows of already.
func (c *jobCall) noteBeforeAttempt(ctx context.Context) {
	for node, n := range c.locker.nodes {
		if c.hasLost(n.Server(c.keys[0]).Readiness(0)) {
			c.noteSlot(ctx, node)
		}
	}
	c.noteRestarts()
}

// noteBeforeRun tells the rules what matters only to a call that has won.
func (c *jobCall) noteBeforeRun(ctx context.Context) {
	l := c.locker
	for node := range l.restoration.guarded.All {
		// Without a guard, tests on miniredis move the server's clock past the window, and expect another run.
		isGuarded := l.nodes[node].Server(c.keys[0]).Readiness(0).Guarded
		if isGuarded && c.config.Scheduled && l.runs.covers(c.names[0], c.askedAt, c.won.id()) {
			c.rules.MetRun()
		}
		c.noteSlot(ctx, node)
	}
}

func (c *jobCall) noteSlot(ctx context.Context, node int) {
	if !c.config.RisksRepeat() && !c.youngSlots.Has(node) && c.hasYoungSlot(ctx, node) {
		c.youngSlots |= 1 << node
		c.noteRestarts()
	}
}

// hasYoungSlot reports whether a node is a cluster in which the job's slot has paused within the window, and may have lost keys
// then. A slot that arrives begins a pause, but nothing says where it came from. So any young master counts.
func (c *jobCall) hasYoungSlot(ctx context.Context, node int) bool {
	l := c.locker
	masters := l.nodes[node].Servers()
	if len(masters) < 2 {
		return false
	}

	// A pause that is as long as the window is still on if it has begun within the window.
	for _, r := range l.ask(ctx, l.pauseQuestion(node, c.keys[0], l.now()-c.rules.EarliestRun())) {
		if hasPaused, err := readPause(r); err == nil && !hasPaused {
			return false
		}
	}
	if c.hasLost(l.nodes[node].Server(c.keys[0]).Readiness(0)) {
		return true
	}

	pings := make([]question, len(masters))
	for i, master := range masters {
		pings[i] = question{master, pool.Call{Script: scripts.Command("PING")}} // The connection shows its uptime.
	}
	for i := range l.ask(ctx, pings...) {
		if c.hasStarted(masters[i].Readiness(0)) {
			return true
		}
	}
	return false
}

// remnants returns the nodes that have refused a winning attempt for what may be left of a run.
func (c *jobCall) remnants() (nodes lease.Set) {
	if c.won == nil {
		return 0
	}

	c.won.mu.Lock()
	defer c.won.mu.Unlock()
	for _, holder := range c.won.attempt.holders {
		if c.rules.IsRemnant(holder.Wait) {
			nodes |= 1 << holder.node
		}
	}
	return nodes
}

// forgottenRun says why a caller does not begin a run soon after a restart, and what would let it.
func (c *jobCall) forgottenRun() string {
	l, servers := c.locker, "one or more servers have"
	if len(l.nodes) == 1 {
		servers = "the server has"
	}

	why := fmt.Sprintf("%s started or lost keys within one window (%v) of this call, and may have forgotten a run of the job; "+
		"call again when that window has passed, or shorten it to how far apart the instances start; "+
		"to risk a repeat, use WithLongWindow (--long-window)", servers, c.rules.Window)
	if wayOut := l.firstUseWayOut(l.set.Lists.Current, c.keys[0]); wayOut != "" {
		why += "; for tests, " + wayOut
	}
	return why
}
