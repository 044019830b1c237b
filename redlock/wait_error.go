package redlock

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/blame"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/decide/waiting"
	"github.com/redquorum/go-redlock/internal/node"
)

// This file chooses the error at the end of a wait, by one rule. The pools say whether the nodes can
// vote now. If they can, the error is the latest miss that held during the caller's own wait.
//
// The error can therefore be ErrTaken although the nodes would grant nothing:
//
//   - A majority hangs, and the Locker has not noticed yet. A waiter that sleeps behind a holder asks
//     nothing, so it can miss a hang that began during its wait. A caller that is cancelled before
//     any deadline hears of a hang only after the node timeout.
//   - One node of three has refused the attempt, and another has failed. The attempt is then lost,
//     and waits only 25 ms for the third.
//   - A server pauses after a failover or an eviction, but still has the holder's key.
//
// The message says "is held by" only if a quorum has shown one holder or readers. Otherwise it says
// "is held or wanted by".

// gaveUp returns the miss of a caller whose wait has ended. previous is that of its last whole attempt, and
// own that of an attempt that was cut short. Each may be nil.
func (w *wait) gaveUp(ctx context.Context, previous, own *miss) *miss {
	w.local.crowding.HeadGaveUp()
	if own != nil && own.cut != nil && own.cut.op == lease.Acquire && w.isHead() {
		own.cut.reportTo(&w.local.news)
	}

	// A failure of the nodes is kept, since it names their causes.
	last, asking := w.latestMiss()
	last = cmp.Or(last, previous) // The news of a queue that it has joined since can be older.
	if last == nil || last.is(ErrTaken) {
		last = cmp.Or(w.outage(ctx, own, last != nil && last.showsKey(), asking), last, own)
	}
	return w.interrupted(ctx, last)
}

// latestMiss returns the latest miss that held during the wait, or nil. asking is for how long the
// caller's local queue has wanted a newer reply.
func (w *wait) latestMiss() (_ *miss, asking time.Duration) {
	reason := w.local.news.get().reason
	switch f, isTrusted, asking := reason.Since(w.askedAt, w.locker.now()); {
	case f == nil:
		return nil, asking
	case isTrusted:
		return f.Miss, asking
	default:
		return f.Miss.unconfirmed(), asking
	}
}

// interrupted returns the miss of a wait that ctx or Close has ended, with what the last attempt met.
func (w *wait) interrupted(ctx context.Context, last *miss) *miss {
	return cmp.Or(last, w.locker.nothingSent("acquire", w.names)).interrupted(ctx)
}

// outage returns a miss if too many nodes cannot vote, and otherwise nil.
func (w *wait) outage(ctx context.Context, own *miss, sawHolder bool, asking time.Duration) *miss {
	if own != nil && own.cut != nil && own.cut.lacksQuorum() {
		return own.undecided("")
	}

	l, now := w.locker, w.locker.now()
	ended := blame.Wait{Length: now - w.askedAt, Asking: asking, SawHolder: sawHolder}
	ended.Cancelled = !errors.Is(ctx.Err(), context.DeadlineExceeded)
	if deadline, ok := ctx.Deadline(); ok {
		ended.Overrun = max(time.Since(deadline), 0) //nolint:forbidigo // A context's deadline is on the system's clock.
	}

	var (
		votesIn [lease.MaxNodes]time.Duration
		causes  [lease.MaxNodes]error
	)
	for i, n := range l.nodes {
		votesIn[i], causes[i] = w.untilVote(n, ended, own.awaited(i, now))
	}

	// During a move, the list that is further from voting explains the outage.
	left := l.set.Lists.Within(votesIn)
	for list := range l.set.Lists.All {
		if left > 0 && (lease.Lists{Current: list}).Within(votesIn) == left {
			return w.describeOutage(own, list, votesIn, causes, left)
		}
	}
	return nil
}

// untilVote returns how long it takes until a node can vote, and the error that an attempt would get
// from it at once, if there is one. On a cluster, the worst of the servers that the caller needs counts.
func (w *wait) untilVote(n node.Node, ended blame.Wait, awaited time.Duration) (left time.Duration, cause error) {
	timeout := w.locker.config.Node.Timeout
	for _, server := range n.Servers() {
		r := server.Readiness(w.covered)
		own := ended.UntilVote(blame.Server{
			Suspect: r.Failure != nil, Pause: r.Pause, Refuses: r.Refuses, Silence: r.Silence, Awaited: awaited,
			Usual: waiting.ClaimTime(r.RoundTrip, timeout) + waiting.ReplySlack, Timeout: timeout,
		})
		if own <= left || !w.strategy.needs(n, server) {
			continue
		}

		left, cause = own, r.Failure
		if own != blame.Never {
			cause = r.Refusal
		}
	}
	return left, cause
}

// describeOutage returns the miss of a list that cannot vote for so long. The causes that the pools know
// stand in for the votes that the caller's own attempt lacks, or that their nodes could no longer give.
func (w *wait) describeOutage(own *miss, list lease.Set, votesIn [lease.MaxNodes]time.Duration, causes [lease.MaxNodes]error, left time.Duration) *miss {
	l := w.locker
	m := l.nothingSent("acquire", w.names)
	m.Outcome, m.Quorum = ErrNoQuorum, lease.Quorum(list.Len())

	var votes []NodeError
	if own != nil && own.cut != nil {
		m.Op, m.Names, votes = own.Op, own.Names, own.cut.currentVotes()
	}
	for i := range list.All {
		vote := NodeError{Op: m.Op, Addr: l.nodes[i].Name(), Err: errPending}
		if votes != nil {
			hasVoted := votes[i].Vote == VoteGranted || votes[i].Vote == VoteRefused
			if outdated := hasVoted && votesIn[i] != 0; !outdated {
				vote = votes[i]
			}
		}
		if vote.Vote == VotePending && causes[i] != nil {
			vote.Vote, vote.Err = VoteFailed, causes[i]
		}
		m.add(vote)
	}

	switch {
	case left != blame.Never:
		m.Pause, m.pauseEnd = left, l.now()+left
		l.notePauseRemedy(m, list, l.config.KeyPrefix+m.Names[0])
	case m.Failed <= list.Len()-m.Quorum:
		return m.asOutage() // The failures alone do not explain it.
	}
	return m
}
