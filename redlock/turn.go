package redlock

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/waiting"
)

// turns carries out the steps of package waiting, for the head of a local queue.
type turns struct {
	search *search
	queuer queuer
	policy waiting.Waiter
	waiter *waiter
	key    string // whose queue the caller wants to be in

	blocked waiting.Nodes // where an outer lock of the caller has that key
}

// A queuer is the part of waiting that differs between the queue of a lock and that of a semaphore.
type queuer interface {
	// join sends a join to a node, and returns false if that is not possible yet. With recheck, it
	// follows a sleep during which nothing has happened.
	join(node int, waited, quiet time.Duration, recheck bool) bool
	// nextEvent sleeps until there is an event for the policy. It returns false if an attempt is
	// due whatever the policy says, or the wait is over.
	nextEvent(ctx context.Context, timeout <-chan time.Time) (waiting.Event, bool)
}

func (s *search) newTurns(q queuer, w *waiter) *turns {
	return &turns{search: s, queuer: q, waiter: w, policy: waiting.Waiter{
		MinDelay: s.config.MinDelay, MaxDelay: s.config.MaxDelay,
		AlwaysPoll: s.config.Compat.SteadyDelay, Random: rand.N[time.Duration], Role: s.role(),
	}}
}

// await reports e to the policy, and carries out its steps in the queue of a key. It returns when
// an attempt is due, ctx ends or the Locker is closed.
func (t *turns) await(ctx context.Context, key string, e waiting.Event) {
	t.key, t.blocked = key, t.search.selfBlocked(ctx, key)
	v := t.view(ctx, t.queueNode())
	for len(t.waiter.events) > 0 { // These arrived during the attempt.
		t.policy.Handle(<-t.waiter.events, v)
	}
	timer := time.NewTimer(math.MaxInt64)
	defer timer.Stop()
	for {
		switch step := t.policy.Handle(e, v); step.Do {
		case waiting.Try:
			return
		case waiting.Join:
			recheck := e.Kind == waiting.TimedOut
			v, e = t.view(ctx, t.queueNode()), waiting.Event{Kind: waiting.JoinUnsent}
			if t.queuer.join(v.Node, v.Now-t.search.asked, step.Quiet, recheck) {
				e.Kind = waiting.JoinSent
			}
		case waiting.Sleep:
			timer.Reset(step.Until - v.Now)
			var ok bool
			if e, ok = t.queuer.nextEvent(ctx, timer.C); !ok {
				return
			}
			// Choosing a node reads the state of every pool, which would slow down each hand-over.
			if e.Kind == waiting.JoinFailed || e.Kind == waiting.Resubscribed {
				v.Node = t.queueNode()
			}
			v = t.view(ctx, v.Node)
		}
	}
}

func (t *turns) queueNode() int {
	node, _ := t.search.locker.queueNodes(t.key, t.policy.Avoided()|t.blocked)
	return node
}

func (t *turns) view(ctx context.Context, node int) waiting.View {
	l := t.search.locker
	return waiting.View{
		Now:           l.now(),
		UntilDeadline: untilDeadline(ctx),
		Node:          node,
		ClaimWindow:   l.queues.claimWindow(node, t.key),
		MinSleep:      l.localQueues.minSleep(),
		Contended:     l.queues.isContended(t.key),
		PollOnly:      t.waiter.process == l.wakeups.mute,
	}
}

// refusedEvent translates an attempt that has found the lock taken.
func refusedEvent(m *miss) waiting.Event {
	if m.surveyed > 0 {
		return waiting.Event{Kind: waiting.Refused, Refusal: waiting.Refusal{ByQuorum: true, TTL: m.surveyed}}
	}
	r := waiting.Refusal{ByQuorum: m.Refused >= m.Quorum, Foreign: m.foreignHolder, Shared: m.Readers, Barred: m.WriterWaits, TTL: m.TTL, Took: m.took}
	for node, n := range m.Nodes {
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
