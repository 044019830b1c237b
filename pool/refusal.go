package pool

import (
	"errors"
	"slices"
	"time"
)

// Refusals that are about the connection or its server, not about the call. A new connection may
// reach another server, or log in with fresh credentials.
var (
	notMaster   = []string{"READONLY", "MASTERDOWN", "MOVED"}
	unfitServer = []string{"LOADING", "NOREPLICAS", "MISCONF", "OOM", "BUSY", "CLUSTERDOWN"}
	loggedOut   = []string{"NOAUTH", "WRONGPASS", "ERR WRONGPASS", "ERR NOAUTH"}
	forbidden   = []string{"NOPERM", "ERR The user executing the script", "The user executing the script", "ERR ACL failure in script"}
)

func hasAnyCode(err error, codes []string) bool {
	return slices.ContainsFunc(codes, func(code string) bool { return hasCode(err, code) })
}

func crossesSlots(err error) bool { return hasCode(err, "CROSSSLOT") || hasCode(err, "ERR CROSSSLOT") }

// cure is how a new connection might end a refusal.
type cure struct {
	why        reason
	maxBackoff time.Duration // short where a cure is likely, and held locks depend on it
}

func (p *Pool) cureFor(l *link, c *Call, refusal error) (_ cure, curable bool) {
	credentialsChange := p.config.Credentials != nil || p.config.Redigo != nil
	switch {
	case hasAnyCode(refusal, notMaster), hasAnyCode(refusal, loggedOut):
		return cure{outdated, maxPause}, true
	case hasAnyCode(refusal, forbidden) && credentialsChange && c.Script.Effect != 0:
		return cure{outdated, 2 * maxPause}, true
	case hasAnyCode(refusal, forbidden) && credentialsChange: // perhaps only the queues are forbidden
		return cure{aged, probeEvery}, !p.reconnectQuarantines(l)
	case hasAnyCode(refusal, forbidden), hasAnyCode(refusal, unfitServer):
		return cure{routine, probeEvery}, !p.reconnectQuarantines(l)
	}
	return cure{}, false
}

// retryRefusedLocked queues a refused call again if that may help, and reports whether it did. A
// call is retried once in each way: with its source, with its side keys renamed, without them, and
// on a new connection.
func (p *Pool) retryRefusedLocked(l *link, c Call, refusal error) bool {
	switch {
	case !c.withSource && hasCode(refusal, "NOSCRIPT"):
		c.withSource = true
		if p.config.RestartGuard > 0 {
			l.doubts++
			p.verifyLocked(l)
		}
	case !c.slotted && crossesSlots(refusal):
		p.slotted = true
	case c.Script.Bare != nil && (hasAnyCode(refusal, forbidden) || crossesSlots(refusal)):
		c.Script = c.Script.Bare
	case p.cureLocked(l, &c, refusal) && !c.reconnected && !c.expired:
		c.reconnected = true
	default:
		return false
	}
	p.requeueLocked(c)
	return true
}

// cureLocked opens a new connection if that may end a refusal and the backoff allows it. It reports
// whether calls are waiting for that connection.
func (p *Pool) cureLocked(l *link, c *Call, refusal error) bool {
	cure, curable := p.cureFor(l, c, refusal)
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

// transientLocked hides a refusal from [Permanent] if it is likely to pass: the address may have led
// to a master before and may soon do so again, Sentinels may lag, or the next credentials may be better.
func (p *Pool) transientLocked(l *link, refusal error) error {
	wasMaster := p.master || p.address.MasterName != "" || p.config.Clock.Elapsed()-l.since >= maxPause
	if wasMaster && hasCode(refusal, "READONLY") || p.config.Credentials != nil && hasAnyCode(refusal, loggedOut) {
		return errors.New(refusal.Error())
	}
	return refusal
}
