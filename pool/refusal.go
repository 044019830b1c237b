package pool

import (
	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/internal/refusal"
)

// retryRefusedLocked queues a refused call again if that may help, and reports whether it did. A
// call is retried once in each way: with its source, with its side keys renamed, without them, and
// on a new connection.
func (p *Pool) retryRefusedLocked(l *link, c Call, kind refusal.Kind) bool {
	refused := follow.Event{Kind: follow.Refused, Call: c.follow(), Refusal: kind}
	switch {
	case p.reroutes(kind):
		return false
	case !c.withSource && kind == refusal.NoScript:
		c.withSource = true
		p.handleLocked(l, refused)
	case !c.slotted && kind == refusal.CrossSlot:
		p.slotted = true
	case c.Script.Bare != nil && (kind == refusal.Forbidden || kind == refusal.CrossSlot):
		c.Script = c.Script.Bare
	case p.handleLocked(l, refused).Has(follow.Retry) && !c.reconnected && !c.expired:
		c.reconnected = true
	default:
		return false
	}
	p.requeueLocked(c)
	return true
}

// transientLocked marks a refusal that is likely to pass: a cluster has another master for the key,
// the address may have led to a master before and may soon do so again, Sentinels may lag, or the
// next credentials may be better.
func (p *Pool) transientLocked(l *link, kind refusal.Kind, err error) error {
	wasMaster := p.master || p.address.MasterName != "" || p.config.Clock.Elapsed()-l.since >= follow.Settled
	if p.reroutes(kind) || kind == refusal.ReadOnly && wasMaster || kind == refusal.LoggedOut && p.config.Credentials != nil {
		return refusal.Transient(err)
	}
	return err
}
