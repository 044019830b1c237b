package blame

import "time"

// A Finding is a reason why a caller lacks its lock.
type Finding[M any] struct {
	Miss M // Miss describes it to the caller.

	Failed    bool          // Too few nodes could vote. Otherwise others came first.
	ShowsKey  bool          // A node has shown the key of a holder, and not merely others that wait.
	ReplyTime time.Duration // Nodes that have answered with an error took up to so long.
}

// News is the latest finding of the callers that queue for a lock within one process, and until when
// it is known to have held. Its times are readings of one clock. The zero value knows nothing.
//
// Only the head of the queue hears from the nodes. Its finding holds for as long as it sleeps on it, since
// it would be woken if anything changed. But heads may give up one after the other before their replies
// come. So late replies count too, or a finding would either last for ever or give way to nothing.
type News[M any] struct {
	state  state
	latest *Finding[M]

	until   time.Duration // The finding has held until then.
	askedAt time.Duration // A head has wanted a newer one since then.
}

type state int

const (
	// unknown: there is no finding. The other fields are zero.
	unknown state = iota
	// trusted: the head sleeps on the finding, which therefore holds now. The times are zero.
	trusted
	// asking: the head wants a newer finding. All fields are set.
	asking
)

// Trust records a finding on which the head goes to sleep.
func (n *News[M]) Trust(f *Finding[M]) { *n = News[M]{state: trusted, latest: f} }

// Joined records that a join of the nodes' queue has shown others that come first. Its head has waited since began.
func (n *News[M]) Joined(f *Finding[M], began time.Duration) {
	switch {
	case n.state == trusted: // The head's own attempt knows more, such as the owner.
	case n.state == asking && n.latest.Failed && n.until >= began && !f.ShowsKey:
		// Nodes that grant nothing may still answer a join, and others wait in an outage too.
	default:
		n.Trust(f)
	}
}

// Ask records that the head is about to ask the nodes again, or leaves that to the next one.
func (n *News[M]) Ask(now time.Duration) {
	if n.state == trusted {
		n.state, n.until, n.askedAt = asking, n.latest.knownUntil(now), now
	}
}

// FailedLate records that too many nodes have failed an attempt whose caller had given up.
func (n *News[M]) FailedLate(f *Finding[M], now time.Duration) {
	switch n.state {
	case trusted: // A later head has had its reply.
	case unknown:
		*n = News[M]{state: asking, latest: f, until: f.knownUntil(now), askedAt: now}
	case asking:
		n.latest, n.until = f, f.knownUntil(now)
	}
}

// ConfirmRivals records that some reply, however late, has shown others that come first. That says nothing of an outage.
func (n *News[M]) ConfirmRivals(now time.Duration) {
	if n.state == asking && !n.latest.Failed {
		n.until = max(n.until, now)
	}
}

// Since returns the latest finding if it has held at some time since a wait began, and otherwise nil. wanted is
// for how long the queue has wanted a newer reply.
func (n *News[M]) Since(began, now time.Duration) (_ *Finding[M], isTrusted bool, wanted time.Duration) {
	switch {
	case n.state == trusted:
		return n.latest, true, 0
	case n.state == unknown, n.until < began:
		return nil, false, now - began
	}
	return n.latest, false, now - n.askedAt
}

// knownUntil returns until when a finding counts that nobody trusts from now on. The pools do not know of
// nodes that answer each attempt with an error. So such an outage lasts until the next answer is due, or
// callers whose wait is shorter than a round trip would often hear nothing of it.
func (f *Finding[M]) knownUntil(now time.Duration) time.Duration {
	if f.Failed {
		return now + f.ReplyTime
	}
	return now
}
