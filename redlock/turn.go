package redlock

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/waiting"
)

// awaitTurn reports e to the policy, and carries out its steps in the queue for name. It returns
// when an attempt is due, ctx ends or the Locker is closed.
func (c *contender) awaitTurn(ctx context.Context, name string, e waiting.Event) {
	l, key := c.locker, c.locker.config.KeyPrefix+name
	if c.waiter == nil {
		c.waiter = l.queues.newWaiter(c.config)
	}
	w := c.waiter
	c.wanted, c.blocked = key, c.selfBlocked(ctx, key)
	v := c.view(ctx, c.queueNode())
	for len(w.events) > 0 { // These arrived during the attempt.
		c.policy.Handle(<-w.events, v)
	}
	timer := time.NewTimer(math.MaxInt64)
	defer timer.Stop()
	for {
		step := c.policy.Handle(e, v)
		c.barReaders()
		switch step.Do {
		case waiting.Try:
			c.hasTurn = c.policy.HasTurn()
			return
		case waiting.Join:
			v, e = c.view(ctx, c.queueNode()), waiting.Event{Kind: waiting.JoinUnsent}
			if l.queues.join(w, key, v.Node, v.Now-c.asked, step.Quiet) { //nolint:contextcheck // the subscription outlives this call
				e.Kind = waiting.JoinSent
			}
		case waiting.Sleep:
			timer.Reset(step.Until - v.Now)
			var ok bool
			if e, ok = c.nextEvent(ctx, timer); !ok {
				return
			}
			if e.Kind == waiting.Joined && !e.Place.IsTurn() {
				c.noteRivals(name, e.Place)
			}
			// Choosing a node reads the state of every pool, which would slow down each hand-over.
			if e.Kind == waiting.JoinFailed || e.Kind == waiting.Resubscribed {
				v.Node = c.queueNode()
			}
			v = c.view(ctx, v.Node)
		}
	}
}

// nextEvent sleeps until there is an event for the policy. It returns false if the wait is over.
func (c *contender) nextEvent(ctx context.Context, timer *time.Timer) (waiting.Event, bool) {
	var barDue <-chan time.Time
	if c.bar != nil {
		barDue = c.bar.C
	}
	for {
		select {
		case <-barDue:
			c.renewBar()
		case e := <-c.waiter.events:
			return e, true
		case <-timer.C:
			return waiting.Event{Kind: waiting.TimedOut}, true
		case <-ctx.Done():
			return waiting.Event{}, false
		case <-c.locker.ops.Closing.Done():
			return waiting.Event{}, false
		}
	}
}

func (c *contender) queueNode() int {
	node, _ := c.locker.queueNodes(c.wanted, c.policy.Avoided()|c.blocked)
	return node
}

func (c *contender) view(ctx context.Context, node int) waiting.View {
	l := c.locker
	return waiting.View{
		Now:           l.now(),
		UntilDeadline: untilDeadline(ctx),
		Node:          node,
		ClaimWindow:   l.queues.claimWindow(node, c.wanted),
		MinSleep:      l.localQueues.minSleep(),
		Contended:     l.queues.isContended(c.wanted),
		PollOnly:      c.waiter.process == l.wakeups.mute,
	}
}

// noteRivals records that others come first, for the errors of callers that give up.
func (c *contender) noteRivals(name string, place waiting.Place) {
	c.local.asking.Store(0)
	c.met = true
	if c.last == nil && (place.TTL > 0 || place.Ahead > 0) {
		c.last = c.locker.heldBy(c.target, []string{name}, place.TTL)
		c.last.Readers = place.Shared
		c.local.note(c.last, c.locker.now())
	}
}

// nameToQueueFor returns a name that others hold. It prefers the one whose queue the caller is in.
func (c *contender) nameToQueueFor() string {
	present := func(name string) bool { return c.wanted == c.locker.config.KeyPrefix+name }
	return c.last.busy[max(slices.IndexFunc(c.last.busy, present), 0)]
}

// refusedEvent translates an attempt that has found the lock taken.
func refusedEvent(e *QuorumError, took time.Duration) waiting.Event {
	r := waiting.Refusal{ByQuorum: e.Refused >= e.Quorum, Foreign: e.foreignHolder, Shared: e.Readers, Barred: e.WriterWaits, TTL: e.TTL, Took: took}
	for node, n := range e.Nodes {
		switch n.Vote {
		case VoteGranted:
			r.Granted |= 1 << node
		case VoteRefused:
			r.Refused |= 1 << node
		case VoteFailed:
			r.Failed |= 1 << node
		case VotePending, VoteUnknown:
		}
	}
	return waiting.Event{Kind: waiting.Refused, Refusal: r}
}

// joinEvent translates the reply to a join.
func joinEvent(j scripts.Joined, err error) waiting.Event {
	if err != nil {
		return waiting.Event{Kind: waiting.JoinFailed}
	}
	return waiting.Event{Kind: waiting.Joined, Place: waiting.Place{Ahead: j.Before, TTL: j.Left, WokeHead: j.Called, Claim: j.Coming, Shared: j.Shared}}
}

func wakeupEvent(u wakeup) waiting.Event {
	if u.admitted {
		return waiting.Event{Kind: waiting.Admitted}
	}
	if u.called {
		return waiting.Event{Kind: waiting.Woken}
	}
	return waiting.Event{Kind: waiting.Resubscribed, Node: u.node}
}

func untilDeadline(ctx context.Context) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return time.Until(end)
	}
	return math.MaxInt64
}
