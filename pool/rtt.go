package pool

// timeReplyLocked updates the window, the round trip and the node's health when c gets its reply.
func (p *Pool) timeReplyLocked(l *link, c *Call) {
	if w := &p.window; l.replies == w.sample || w.base == 0 {
		now := p.config.Clock.Elapsed()
		w.observe(now-c.sent, p.config.Timeout)
		if l.replies == w.sample {
			w.measured(now, p.withoutLag(now-c.sent), p.config.Timeout)
		}
	}
	if c.late {
		p.lateReplyLocked(l)
	} else {
		p.measureLocked(l, c)
	}
}

// measureLocked updates the round trip: for the first calls, and then for one in a few, since reading the clock costs
// more than the rest. A call that waited for the connection does not count, nor one that was sent twice.
func (p *Pool) measureLocked(l *link, c *Call) {
	const few, slower, faster = 8, 4, 2
	if c.Began < max(l.since, l.resumed, l.unblocked) || c.resent {
		return
	}
	p.replies++
	if p.replies > few && p.replies%few != 0 {
		return
	}
	now := p.config.Clock.Elapsed()
	p.window.observe(now-c.sent, p.config.Timeout)
	took := now - c.Began
	switch {
	case p.roundTrip == 0:
		p.roundTrip = took
	case took < p.roundTrip: // the longer ones came from a busy client rather than from the node
		p.roundTrip += (took - p.roundTrip) / faster
	default:
		p.roundTrip += (took - p.roundTrip) / slower
	}
	p.roundTrip = max(p.roundTrip, 1)
}
