package pool

import "time"

// heardLocked notes that the server of l was running at some time, unless a proxy may have replaced it.
func (p *Pool) heardLocked(l *link, at time.Duration) {
	if !l.mayBeNew {
		p.heardAt = at
	}
}

// identifyLocked stores the identity of the node, and puts it in quarantine if it may have lost locks.
func (p *Pool) identifyLocked(l *link) {
	last, id := p.identity, l.identity // under the guard, a node without an identity is not used
	unheard := l.since - p.heardAt
	p.identity, p.heardAt = id, l.since
	if p.config.RestartGuard == 0 || id.RunID == last.RunID && id.Server != 0 {
		return // the same server process has forgotten nothing
	}
	// The uptime is the difference of two times in whole seconds, so the real one may be almost a second less.
	up := max(0, id.Uptime-time.Second)
	if (p.connects > 1 || l.seamless) && up > unheard {
		up = 0 // It ran beside its predecessor, which may have granted locks under this address until now.
	}
	quarantine := p.config.RestartGuard + p.config.RestartGuard/4 // our clock may be faster than that of a lock's holder
	if end := l.since - up + quarantine; up < quarantine && end > p.quarantineEnd {
		p.quarantineEnd = end
		p.reportLocked(Change{Kind: Quarantined, For: end - l.since})
	}
}
