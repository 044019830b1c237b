package pool

import (
	"cmp"
	"time"
)

// A window limits the calls in flight. The others wait in the client, where a timeout leaves no key behind. As in
// TCP, the window shrinks when round trips get long, before replies are late, and grows while they are short.
// Long and short are relative to the node's base round trip, so distance is not taken for congestion.
type window struct {
	size int
	// crowded says that more acquisitions may be waiting than the node can answer in time.
	crowded bool

	shrunk   bool // recently, so it grows slowly
	shrunkAt time.Duration

	// base is the round trip without a queue: the shortest that was seen, or 0 if none was.
	base time.Duration
	// slow describes the current run of samples that were slow although the window was small.
	slow slowRun

	// One round trip at a time is measured, and only while the window matters.
	sample uint64 // the number of its reply on the connection; 0: there is none
}

// A slowRun is a series of long round trips. Its zero value is empty.
type slowRun struct{ since, shortest time.Duration }

const (
	firstWindow = 64
	maxWindow   = 4096
	// slowWindow is the least that slow replies leave: the queue may be that of other clients.
	slowWindow = 16
	// windowStep is the part of the window by which it changes in a round trip.
	windowStep = 8
	// windowMemory is how long congestion is remembered, and how long a delay must last to count as
	// distance.
	windowMemory = 5 * time.Second
)

// room returns the limit for the next call. Renewals and releases have more room than
// acquisitions, enough for a release after each late acquisition.
func (w *window) room(waiting *backlog) int {
	if waiting.len() > waiting[acquisitions].len() {
		return 4 * w.size
	}
	return w.size
}

// slack returns how long a call can queue at the node and still be answered within the timeout.
func (w *window) slack(timeout time.Duration) time.Duration { return timeout - w.base }

// measured adapts the window to the round trip of the sample.
func (w *window) measured(now, took, timeout time.Duration) {
	w.sample = 0
	congested := took > w.base+w.slack(timeout)/4
	if congested && w.size <= slowWindow && took < timeout {
		w.rebase(now, took)
	} else {
		w.slow = slowRun{}
	}
	switch {
	case congested:
		w.reduce(now, max(min(w.size, slowWindow), w.size-w.size/windowStep))
	case w.shrunk:
		w.size = min(w.size+max(1, w.size/windowStep), maxWindow)
	default:
		w.size = min(2*w.size, maxWindow)
	}
}

// rebase takes a long round trip that a small window has not cured. If that goes on, the route to
// the node has become longer, and the base follows it.
func (w *window) rebase(now, took time.Duration) {
	if w.slow.shortest == 0 {
		w.slow = slowRun{since: now, shortest: took}
	}
	w.slow.shortest = min(w.slow.shortest, took)
	if now-w.slow.since >= windowMemory {
		w.base, w.slow = w.slow.shortest, slowRun{}
	}
}

// observe lowers the base to a round trip that was shorter. The base stays below the timeout.
func (w *window) observe(took, timeout time.Duration) {
	if took < cmp.Or(w.base, timeout) {
		w.base = max(took, 1)
	}
}

// shrink makes the window smaller when replies are late, with so many calls in flight.
func (w *window) shrink(now time.Duration, inFlight int) {
	const few = 4 // they say little
	size := w.size
	if inFlight > min(size/4, few) {
		size = max(1, size/4, min(size, inFlight)/2)
	}
	w.reduce(now, size)
	w.slow = slowRun{}
}

func (w *window) reduce(now time.Duration, size int) {
	w.size, w.crowded, w.shrunk, w.shrunkAt = size, true, true, now
}

// forget makes the window as good as new once congestion is long past. Growth alone would not: it
// needs traffic that fills the window.
func (w *window) forget(now time.Duration) {
	if w.shrunk && now-w.shrunkAt >= windowMemory {
		w.size, w.crowded, w.shrunk, w.slow = max(w.size, firstWindow), false, false, slowRun{}
	}
}

// reconnected drops the sample, whose reply will not come on the new connection, and the base: the
// address may lead to another place now.
func (w *window) reconnected() { w.sample, w.base, w.slow = 0, 0, slowRun{} }
