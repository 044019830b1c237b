package pool

import "time"

// A window limits the calls in flight. The others wait in the client, where a timeout leaves no key behind. As in
// TCP, the window shrinks when round trips get long, before replies are late, and grows while they are short.
type window struct {
	size int
	// crowded says that more acquisitions may be waiting than the node can answer in time.
	crowded bool

	shrunk bool // at least once, so it grows slowly

	// One round trip at a time is measured, and only while the window matters.
	sample uint64 // the number of its reply on the connection; 0: there is none
	sent   time.Duration
}

const (
	firstWindow = 64
	maxWindow   = 4096
	// slowWindow is the least that slow replies leave: the node may be far away.
	slowWindow = 16
	// windowStep is the part of the window by which it changes in a round trip.
	windowStep = 8
)

// room returns the limit for the next call. Renewals and releases have more room than
// acquisitions, enough for a release after each late acquisition.
func (w *window) room(waiting *backlog) int {
	if waiting.len() > waiting[fresh].len() {
		return 4 * w.size
	}
	return w.size
}

// measured adapts the window to the round trip of the sample.
func (w *window) measured(took, timeout time.Duration) {
	w.sample = 0
	switch {
	case took > timeout/4:
		w.size = max(min(w.size, slowWindow), w.size-w.size/windowStep)
		w.crowded, w.shrunk = true, true
	case w.shrunk:
		w.size = min(w.size+max(1, w.size/windowStep), maxWindow)
	default:
		w.size = min(2*w.size, maxWindow)
	}
}

// shrink makes the window smaller when replies are late, with so many calls in flight.
func (w *window) shrink(inFlight int) {
	const few = 4 // they say little
	if inFlight > min(w.size/4, few) {
		w.size = max(1, w.size/4, min(w.size, inFlight)/2)
	}
	w.crowded, w.shrunk = true, true
}

// timeReplyLocked updates the window, the round trip and the node's health when c gets its reply.
func (p *Pool) timeReplyLocked(l *link, c *Call) {
	if l.replies == p.window.sample {
		p.window.measured(p.config.Clock.Elapsed()-p.window.sent, p.config.Timeout)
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
	if c.Began < l.since || c.resent {
		return
	}
	p.measurable++
	if p.measurable > few && p.measurable%few != 0 {
		return
	}
	took := p.config.Clock.Elapsed() - c.Began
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

// reconnected drops the sample, whose reply will not come on the new connection.
func (w *window) reconnected() { w.sample = 0 }
