package pool

import (
	"time"

	"github.com/redquorum/go-redlock/internal/refusal"
)

// cure is how a new connection might end a refusal.
type cure struct {
	why        reason
	maxBackoff time.Duration // short where a cure is likely, and held locks depend on it
}

// cureFor knows the refusals that are about the connection or its server, not about the call. A new
// connection may reach another server, or log in with fresh credentials.
func (p *Pool) cureFor(l *link, c *Call, kind refusal.Kind) (_ cure, curable bool) {
	if p.reroutes(kind) {
		return cure{}, false
	}
	switch kind {
	case refusal.ReadOnly, refusal.MasterDown, refusal.Moved, refusal.LoggedOut:
		return cure{outdated, maxPause}, true
	case refusal.Busy, refusal.Unwritable, refusal.ClusterDown:
		return cure{routine, probeEvery}, !p.reconnectQuarantines(l)
	case refusal.Forbidden:
		switch credentialsChange := p.config.Credentials != nil || p.config.Redigo != nil; {
		case !credentialsChange:
			return cure{routine, probeEvery}, !p.reconnectQuarantines(l)
		case c.Script.Effect == 0: // perhaps only the queues are forbidden
			return cure{aged, probeEvery}, !p.reconnectQuarantines(l)
		}
		return cure{outdated, 2 * maxPause}, true
	default:
		return cure{}, false
	}
}

// retryRefusedLocked queues a refused call again if that may help, and reports whether it did. A
// call is retried once in each way: with its source, with its side keys renamed, without them, and
// on a new connection.
func (p *Pool) retryRefusedLocked(l *link, c Call, kind refusal.Kind) bool {
	switch {
	case !c.withSource && kind == refusal.NoScript:
		c.withSource = true
		if p.config.RestartGuard > 0 {
			l.doubts++
			p.verifyLocked(l)
		}
	case !c.slotted && kind == refusal.CrossSlot:
		p.slotted = true
	case c.Script.Bare != nil && (kind == refusal.Forbidden || kind == refusal.CrossSlot):
		c.Script = c.Script.Bare
	case p.cureLocked(l, &c, kind) && !c.reconnected && !c.expired:
		c.reconnected = true
	default:
		return false
	}
	p.requeueLocked(c)
	return true
}

// cureLocked opens a new connection if that may end a refusal and the backoff allows it. It reports
// whether calls are waiting for that connection.
func (p *Pool) cureLocked(l *link, c *Call, kind refusal.Kind) bool {
	cure, curable := p.cureFor(l, c, kind)
	if !curable {
		return false
	}
	now := p.config.Clock.Elapsed()
	untried := !l.accepted && now-l.since < maxPause // another new connection would fare no better
	if !l.curing && !untried && p.cures.allow(now, cure.maxBackoff) {
		l.curing = true
		p.checkLocked(l, true, func() {
			p.replace(l, cure.why)
			p.mu.Lock()
			defer p.mu.Unlock()
			l.curing = false
		})
	}
	return l.curing && l.pauses > 0
}

// transientLocked marks a refusal that is likely to pass: a cluster has another master for the key,
// the address may have led to a master before and may soon do so again, Sentinels may lag, or the
// next credentials may be better.
func (p *Pool) transientLocked(l *link, kind refusal.Kind, err error) error {
	wasMaster := p.master || p.address.MasterName != "" || p.config.Clock.Elapsed()-l.since >= maxPause
	if p.reroutes(kind) || kind == refusal.ReadOnly && wasMaster || kind == refusal.LoggedOut && p.config.Credentials != nil {
		return refusal.Transient(err)
	}
	return err
}
