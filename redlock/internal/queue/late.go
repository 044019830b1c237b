package queue

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/waiting"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// This file carries out the rule late at the nodes.

// join sends a join, which puts a late caller at the back. It returns false if that is not possible yet.
func (t *turns) join(v waiting.View, quiet time.Duration, recheck bool) bool {
	if t.policy.UntilLate(v) <= 0 {
		t.policy.GiveUpPlace()
	}
	return t.queuer.join(t.policy.Seniority(v), quiet, recheck)
}

// sleep is [queuer.nextEvent] with a timeout at until. If the caller becomes late before that, it moves
// to the back of the queues, and sleeps on.
func (t *turns) sleep(ctx context.Context, timer *time.Timer, until time.Duration, v waiting.View) (waiting.Event, bool) {
	if untilLate := t.policy.UntilLate(v); untilLate < until-v.Now {
		timer.Reset(untilLate)
		e, ok := t.queuer.nextEvent(ctx, timer.C)
		if !ok || e.Kind != waiting.TimedOut {
			return e, ok
		}

		t.policy.GiveUpPlace()
		t.tickets.moveBack()
	}

	timer.Reset(until - t.client.now())
	return t.queuer.nextEvent(ctx, timer.C)
}

// moveBack puts the waiter behind all others. Unlike a join, it passes no turn on and forgets no call,
// so the waiter can still use a turn that is on its way.
func (ts *tickets) moveBack() {
	ts.mu.Lock()
	ts.queues.MovedBack()
	ts.mu.Unlock()

	for node := range ts.joined.All {
		t := &ts.at[node]
		script := scripts.Join(t.key, t.member, 0, t.claim, scripts.CallNobody)
		if ts.forPermits {
			script = scripts.JoinSemaphore(t.key, t.member, 0, 1, false)
		}
		ts.client.send(node, t.key, script, func(int, scripts.Joined, error) {})
	}
}

// LateToLead reports whether a caller that has wanted a key since asked is too late to head a local queue.
func (q *Client) LateToLead(ctx context.Context, key string, asked time.Duration) bool {
	return waiting.LateToLead(q.ClaimTime(key), q.now()-asked, untilDeadline(ctx))
}
