package pool

import "time"

// timing is what the pool needs to time a call out. The receiver waits for a node timeout from when
// the call began. The node is judged from when the call was sent, so time that the call spent
// queued in the client does not count against it.
type timing struct {
	deadline time.Duration // the receiver's; once that has expired, the node's
	sent     time.Duration
	expired  bool // the receiver has been told of the timeout
	late     bool // the node has had its time, too
}

// allowanceLocked returns how long an expired call must have been in flight for the node to be late.
func (p *Pool) allowanceLocked(c *Call) time.Duration {
	slack := p.window.slack(p.config.Timeout)
	if c.acquires() {
		// Under overload an acquisition spends up to half its time in the client. A node that needs
		// more than the rest grants nothing in time, and must get less.
		return p.config.Timeout - slack/2
	}
	// With this margin, a call that was sent promptly makes the node suspect before the receiver
	// learns of the timeout and retries.
	const margin = 8
	return p.config.Timeout - slack/margin
}

// expire tells the receiver of a call in flight that its timeout is over, unless it knows.
func (c *Call) expire(results *deliveries) {
	if c.expired {
		return
	}
	c.expired = true
	if to, waits := c.To.(LateReceiver); waits {
		node := c.Node // c may be another call by then
		*results = append(*results, func() { to.Late(node) })
	} else {
		results.add(Result{Err: ErrTimeout, Sent: Maybe}, *c)
		c.To = ReceiverFunc(func(int, Result) {}) // it takes no late reply
	}
}

// mayFollowLocked reports whether c may be sent although replies are late. An
// acquisition may not, nor a call whose receiver takes no late reply.
func (p *Pool) mayFollowLocked(c *Call) bool {
	_, waits := c.To.(LateReceiver)
	return waits && p.link != nil && !c.acquires()
}

// watchLocked arms the watchdog for the deadline of a call, or returns false if that is over. All timeouts are the same, so
// an armed timer is early enough for a newer call: most need no look at the clock.
func (p *Pool) watchLocked(deadline time.Duration) bool {
	if p.due != 0 && deadline >= p.due {
		return true
	}
	now := p.config.Clock.Elapsed()
	if deadline <= now {
		return false
	}
	if p.due == 0 {
		p.armLocked(now, deadline)
	}
	return true
}

func (p *Pool) armLocked(now, due time.Duration) {
	p.due = due
	p.wg.Add(1)
	p.watchdog = time.AfterFunc(due-now, p.checkDue)
}

// checkDue runs when a call may be overdue.
func (p *Pool) checkDue() {
	defer p.wg.Done()
	p.mu.Lock()
	now := p.config.Clock.Elapsed()
	excuse := now-p.due > p.config.Timeout/2 && !p.graceUsed
	p.due, p.graceUsed = 0, false
	next := p.nextDueLocked()
	var results deliveries
	switch {
	case next == 0 || p.watchLocked(next): // no call is overdue
	case excuse:
		// This process is late: it was stopped, for instance. The replies may have come, and wait to be read.
		p.graceUsed = true
		p.armLocked(now, now+p.config.Timeout/2)
	case p.link == nil: // the goroutine that connects goes on trying
		results = p.suspectLocked(p.connectTimeout())
	default:
		results = p.overdueLocked(now)
		if next := p.nextDueLocked(); next != 0 {
			p.armLocked(now, max(next, now+checkPause))
		}
	}
	p.mu.Unlock()
	results.run()
}

// checkPause keeps the watchdog from firing for every single call.
const checkPause = time.Millisecond

// nextDueLocked returns the earliest deadline of a call that is not late yet; 0 if there is none.
func (p *Pool) nextDueLocked() (next time.Duration) {
	for _, q := range p.queuesLocked() {
		for _, c := range q.all() {
			if !c.late && (next == 0 || c.deadline < next) {
				next = c.deadline
			}
		}
	}
	return next
}

// overdueLocked handles the calls whose timeout is over.
func (p *Pool) overdueLocked(now time.Duration) (results deliveries) {
	l, due, cause := p.link, p.waiting.takeIf(func(c *Call) bool { return c.deadline <= now }), ErrOverloaded
	if len(due) > 0 {
		cause = p.heldBackLocked(&due[0])
	}
	p.startWriterLocked() // the calls that were due may have held others back
	flight := p.flight.all()
	for i := range flight {
		c := &flight[i]
		if c.late || c.deadline > now {
			continue
		}
		c.expire(&results)
		p.window.crowded = true
		if c.deadline = c.sent + p.allowanceLocked(c); c.deadline <= now {
			c.late = true
			l.late++
		}
	}
	if l.late > 0 {
		cause = p.blame(l.endpoint, ErrTimeout)
		if p.state == Up {
			p.setHealthLocked(cause)
			p.window.shrink(now, p.flight.len())
			due = append(due, p.waiting[acquisitions].take()...)
		}
	}
	results.add(Result{Err: cause}, due...)
	return results
}

// lateReplyLocked counts a late reply. After the last one the node has caught up.
func (p *Pool) lateReplyLocked(l *link) {
	l.late--
	if l.late == 0 {
		p.window.shrunkAt = p.config.Clock.Elapsed() // the congestion has lasted until now
		p.setHealthLocked(nil)
	}
}
