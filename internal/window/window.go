// Package window decides how many calls a node may have in flight. The other calls wait in the
// client, where a timeout leaves no key behind and costs the node nothing. The package is pure: it
// is told the time of each call and each reply, and reads no clock.
//
// The node's base is its shortest round trip. Its target is the base plus a quarter of the rest of
// the node timeout: 200 ms for a base of 100 ms and a timeout of 500 ms.
//
// The window measures one round at a time. A round begins with a write, and ends with the reply to
// its probe. That is the last call of this write, or of a later one that is the first to fill half
// of the window. The probe is late if it takes the whole timeout. After each round, the first of
// these rules that fits is applied:
//
//  1. Grow. The probe has met the target. The window grows, to twice what the round has used at most.
//  2. Jitter. The probe is not late, and an earlier reply has met the target. So the node has no
//     standing queue, and the window stays.
//  3. Distance. The probe is not late, and the shortest round trips of three rounds in a row are
//     alike. The route has become longer, so the base follows, and the cuts of those rounds are undone.
//  4. Stall. The probe would have met the target but for one long silence, which says nothing about
//     the node's capacity. The window stays, unless the probe is late and the node was already slow
//     in the round before.
//  5. Cut. The window shrinks to what the node has shown to answer within the target. The queue may
//     be that of other clients, so 16 calls remain, unless replies come too late for their callers.
//
// Five seconds after its last cut, a window is at least as large as a new one.
package window

import (
	"cmp"
	"math"
	"time"
)

// Kind says how the window treats a call.
type Kind uint8

const (
	// Upkeep keeps a lock held. It neither waits for the window nor takes room in it.
	Upkeep Kind = iota
	// Ordinary calls, such as releases, have room beyond that of acquisitions.
	Ordinary
	// Acquisition begins a new lock.
	Acquisition
)

// These are numbers of calls.
const (
	initial = 64
	largest = 4096
	share   = 16 // what cuts leave while replies come in time
	few     = 4  // so few calls say little about the node's capacity, even if they are late
)

const (
	// calmRounds is how many rounds within the target end the effects of a cut. Meanwhile the window
	// grows by one call at first, which evens out the shares of clients, and then ever faster.
	calmRounds = 9
	// distantRounds is how many alike rounds show a longer route.
	distantRounds = 3
	// memory is how long a cut lasts at most. Growth alone would not undo it, because that needs
	// enough traffic to fill the window.
	memory = 5 * time.Second
)

// A Window belongs to one node, whose replies come in the order of its calls. It is not safe for
// concurrent use.
type Window struct {
	timeout time.Duration
	size    int
	calm    int           // rounds within the target since the latest cut, up to calmRounds
	cutAt   time.Duration // 0 if there is no cut to undo
	connection
}

// A connection is the state that a new connection does not inherit.
type connection struct {
	base     time.Duration // 0 until a reply has come within the timeout
	expected time.Duration // the round trip that the next call should allow for; 0 if unknown
	heardAt  time.Duration // when the latest reply came
	late     bool          // the latest probe was late
	inFlight int
	used     int // the calls in flight that are not upkeep
	round    round
	streak   streak
}

type round struct {
	awaited  int           // replies until the round ends; 0 between two rounds
	sentAt   time.Duration // when the probe was sent
	used     int           // of the window, when the probe was sent
	first    bool          // the base was unknown when the round began
	shortest time.Duration // of the round trips so far
	silence  time.Duration // the longest time for which the next reply was overdue
	expired  bool          // the reply to an acquisition came after its caller had given up
}

// A streak is a series of slow rounds whose shortest round trips are alike.
type streak struct {
	rounds     int
	shortest   time.Duration // in its first round
	size, calm int           // of the window, before that round
}

// New returns the window for a node with that timeout.
func New(timeout time.Duration) Window {
	return Window{timeout: timeout, size: initial, calm: calmRounds}
}

// Reconnected forgets the calls in flight, whose replies will not come on the new connection. It
// also forgets the base, because the address may lead to another place now.
func (w *Window) Reconnected() { w.connection = connection{} }

// Admits reports whether there is room for a call.
func (w *Window) Admits(k Kind) bool {
	switch k {
	case Acquisition:
		return w.used < w.size
	case Ordinary:
		// Each late acquisition of a small window can be followed by its release. Behind a large
		// window, that would double the queue in front of the next renewal.
		return w.used < w.size+3*min(w.size, initial)
	default:
		return true
	}
}

// Needed returns how much of its timeout an acquisition must have left to be answered in time. Soon
// after a cut, that allows for a queue at the node that is twice as long as the target's.
func (w *Window) Needed() time.Duration {
	if w.calm < calmRounds && w.base != 0 {
		return 2*w.target() - w.base
	}
	return w.expected
}

// Late reports whether the latest probe has taken the whole timeout.
func (w *Window) Late() bool { return w.late }

// Sent takes a call that is being sent. The calls of one write have the same time.
func (w *Window) Sent(now time.Duration, k Kind) {
	if w.cutAt != 0 && now-w.cutAt >= memory {
		w.size, w.calm, w.cutAt = max(w.size, initial), calmRounds, 0
	}
	w.inFlight++
	if k != Upkeep {
		w.used++
	}
	r := &w.round
	begins := r.awaited == 0
	if begins {
		*r = round{first: w.base == 0, shortest: math.MaxInt64}
	}
	fillsHalf := r.used <= w.size/2 && w.used > w.size/2
	if begins || fillsHalf || r.sentAt == now {
		r.awaited, r.sentAt, r.used = w.inFlight, now, w.used
	}
}

// A Reply describes the oldest call in flight, when its reply has come.
type Reply struct {
	Kind    Kind
	SentAt  time.Duration
	Expired bool          // its caller has stopped waiting
	Lag     time.Duration // the reader's wait for a processor, which is not the node's time
}

// Replied takes every reply.
func (w *Window) Replied(now time.Duration, reply Reply) {
	if took := now - reply.SentAt; took < cmp.Or(w.base, w.timeout) {
		w.base = max(took, 1)
	}
	if r := &w.round; r.awaited > 0 {
		arrived := max(now-reply.Lag, reply.SentAt)
		r.shortest = min(r.shortest, arrived-reply.SentAt)
		r.silence = max(r.silence, arrived-max(w.heardAt, reply.SentAt+w.base))
		r.expired = r.expired || reply.Expired && reply.Kind == Acquisition
		if r.awaited--; r.awaited == 0 {
			w.judge(now, arrived-reply.SentAt)
		}
	}
	w.heardAt = now
	w.inFlight--
	if reply.Kind != Upkeep {
		w.used--
	}
}

func (w *Window) target() time.Duration { return w.base + (w.timeout-w.base)/4 }

// judge applies the rules to a round whose probe has taken so long.
func (w *Window) judge(now, took time.Duration) {
	r, target := &w.round, w.target()
	w.late = took >= w.timeout
	slow, wasSlow := w.late || r.shortest > target, w.streak.rounds > 0
	if slow {
		w.extendStreak()
	} else {
		w.streak = streak{}
	}
	stalled := r.silence >= w.timeout/4 && took-r.silence <= target
	switch {
	case took <= target:
		w.grow(took)
	case !slow: // Jitter changes nothing.
	case !w.late && w.streak.rounds >= distantRounds:
		w.followDistance()
	case stalled && (!w.late || !wasSlow): // Nor does a stall.
	default:
		w.cut(now, took)
	}
}

// extendStreak adds the round to the streak, or begins a new streak with it.
func (w *Window) extendStreak() {
	const alike = 16 // Round trips are alike if they differ by a sixteenth at most.
	shortest := w.round.shortest
	if w.streak.rounds == 0 || (shortest-w.streak.shortest).Abs() > shortest/alike {
		w.streak = streak{shortest: shortest, size: w.size, calm: w.calm}
	}
	w.streak.rounds++
}

func (w *Window) grow(took time.Duration) {
	grown := w.size + max(1, w.size>>(calmRounds-w.calm))
	w.size = max(w.size, min(grown, 2*w.round.used, largest))
	w.calm = min(w.calm+1, calmRounds)
	// The queue at the node may double with the window. The first round is no measure, because a
	// stall in it looks like the base.
	if !w.round.first {
		w.expected = 2*took - w.base
	}
}

func (w *Window) followDistance() {
	w.base, w.expected = w.round.shortest, w.round.shortest
	w.size, w.calm = max(w.size, w.streak.size), max(w.calm, w.streak.calm)
	w.streak = streak{}
}

// cut shrinks the window by a quarter at least, unless the round has used too little of it to be
// the cause of the delay.
func (w *Window) cut(now, took time.Duration) {
	harmless, least := w.size/2, min(w.size, share)
	if w.late {
		harmless = min(harmless, few)
	}
	if w.late || w.round.expired {
		least = 1
	}
	if w.round.used <= harmless {
		return
	}
	shown := int(float64(w.round.used) * float64(w.target()) / float64(took))
	w.size, w.calm, w.cutAt = max(least, min(w.size*3/4, shown)), 0, now
}
