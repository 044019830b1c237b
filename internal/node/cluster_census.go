package node

import (
	"context"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/poolhooks"
	"github.com/redquorum/go-redlock/pool"
)

// showEvery is how often a member that is in use shows its slot map. A server can be removed, reset
// and put into another cluster while its connections stay open.
const showEvery = time.Second

// memberReply is what the server at an endpoint has shown, or why it has not.
type memberReply struct {
	endpoint string
	server   topology.Server
	err      error
}

// admit judges the server of a new connection to an endpoint, after a census if that needs one.
func (n *direct) admit(ctx context.Context, endpoint string, s topology.Server) error {
	n.census(ctx, func(now time.Duration) bool { return n.view.NeedsCensusFor(endpoint, s, now) }, &memberReply{endpoint: endpoint, server: s})

	n.mu.Lock()
	defer n.mu.Unlock()
	now, before := n.clock.Elapsed(), n.view.Map()
	if err := n.view.Admit(endpoint, s, now); err != nil {
		return err
	}

	// The view takes the map of a new connection only if it has none yet.
	if len(before.Ranges) == 0 {
		n.assignLocked()
	}

	// If the pool is up, this is a second connection, such as a comparison, and says nothing about
	// the one in use.
	if m := n.members[endpoint]; m != nil && m.Stat().State != pool.Up {
		m.shownAt, m.outOfTouch = now, false
	}
	return nil
}

// confirm has a member show its map ahead of a call that begins now, unless it has just done so. The
// call need not wait: if the server has left, its connection ends before the next reply is read.
func (n *direct) confirm(m *member, now time.Duration) {
	if !n.isActive() {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if m.shownAt != 0 && now < m.shownAt+showEvery || n.masters == nil || m.Stat().State <= pool.Connecting {
		return
	}

	shown := func(_ int, r pool.Result) {
		if n.hasLeft(m, r) {
			m.Abandon()
		}
	}
	if m.Enqueue(pool.Call{Script: clusterSlots, Began: now, To: pool.ReceiverFunc(shown)}) == nil {
		m.shownAt = now
	}
}

// hasLeft takes the result of confirm.
func (n *direct) hasLeft(m *member, r pool.Result) bool {
	s, err := poolhooks.ReadMap(r.Reply, r.Err, m.Host())

	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case err != nil:
		m.shownAt = 0
	case s.HidesMap:
	case n.view.Judge(m.Host(), s) != nil:
		return true
	case !s.Map.Equal(n.view.Map()), n.view.CensusDue(n.clock.Elapsed(), n.troubledLocked):
		n.requestRefreshLocked()
	}
	return false
}

// census takes a census if one is needed, also after waiting for that of another caller. needed is
// called with the mutex held. If first is not nil, its connection is waiting for the result.
func (n *direct) census(ctx context.Context, needed func(now time.Duration) bool, first *memberReply) {
	n.mu.Lock()
	wanted := needed(n.clock.Elapsed())
	n.mu.Unlock()
	if !wanted {
		return
	}

	select {
	case n.counting <- struct{}{}:
		defer func() { <-n.counting }()
	case <-ctx.Done():
		return
	}

	n.mu.Lock()
	var census *topology.Census
	if now := n.clock.Elapsed(); needed(now) {
		census = n.view.Census(now, n.troubledLocked)
	}
	n.mu.Unlock()
	if census != nil {
		n.collect(ctx, census, first)
	}
}

// collect asks the witnesses of a census until it is concluded.
func (n *direct) collect(ctx context.Context, census *topology.Census, first *memberReply) {
	asking, cancel := context.WithTimeout(ctx, 3*n.patience+time.Duration(n.connectTook.Load()))
	defer cancel()

	answers, pending := make(chan memberReply, len(census.Witnesses)+1), 0
	var prompt, overdue <-chan time.Time
	witnesses := census.Witnesses
	if first != nil {
		witnesses = slices.DeleteFunc(slices.Clone(witnesses), func(endpoint string) bool { return endpoint == first.endpoint })
		prompt, overdue = time.After(n.patience/8), time.After(n.patience/2)
		answers <- *first
		pending++
	}

	for _, endpoint := range witnesses {
		if !n.work.Enter() {
			return
		}
		pending++
		go func() {
			defer n.work.Done()
			s, err := n.examine(asking, endpoint)
			answers <- memberReply{endpoint, s, err}
		}()
	}

	var progress topology.Progress
	for concluded := false; !concluded && progress != topology.Complete; {
		var answer *memberReply
		select {
		case t := <-answers:
			if answer, pending = &t, pending-1; pending == 0 {
				progress = topology.Complete
			}
		case <-prompt:
			progress = max(progress, topology.Prompt)
		case <-overdue:
			progress = topology.Overdue
		case <-asking.Done():
			progress = topology.Complete
		}

		if ctx.Err() != nil {
			return // The witnesses have not had their time.
		}
		concluded = n.conclude(census, answer, progress)
	}
}

// conclude adds an answer, if there is one, and reports whether the census has had a result.
func (n *direct) conclude(census *topology.Census, answer *memberReply, progress topology.Progress) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if answer != nil && answer.err == nil {
		census.Add(answer.endpoint, answer.server)
	}

	if progress == 0 || !census.Conclude(progress, n.troubledLocked) {
		return false
	}
	n.assignLocked()
	return true
}

// examine asks a witness on a connection of its own, since a pool keeps none to a stranger.
func (n *direct) examine(ctx context.Context, endpoint string) (topology.Server, error) {
	p, err := n.seed.Member(endpoint, nil)
	if err != nil {
		return topology.Server{}, err
	}
	defer func() { _ = p.Close() }() // It returns no error.

	conn, err := p.Connect(ctx)
	if err != nil {
		return topology.Server{}, err
	}
	return poolhooks.AskCluster(conn.Do, endpoint)
}
