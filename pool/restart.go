package pool

import "time"

// identifyLocked stores the identity of the node, and puts it in quarantine if it may have lost locks.
func (p *Pool) identifyLocked(l *link) {
	last, id := p.identity, l.identity // under the guard, a node without an identity is not used
	p.identity = id
	if p.config.RestartGuard == 0 || id.RunID == last.RunID && id.Server != 0 {
		return // the same server process has forgotten nothing
	}
	// The uptime is the difference of two times in whole seconds, so the real one may be almost a second less.
	up := max(0, id.Uptime-time.Second)
	if p.connects > 1 || l.seamless {
		up = 0 // another server may have granted locks under this address until now
	}
	quarantine := p.config.RestartGuard + p.config.RestartGuard/4 // our clock may be faster than that of a lock's holder
	if end := l.since - up + quarantine; up < quarantine && end > p.quarantineEnd {
		p.quarantineEnd = end
		p.reportLocked(Change{Kind: Quarantined, For: end - l.since})
	}
}
