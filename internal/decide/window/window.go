// Package window decides how many calls a node may have in flight. The other calls wait in the
// client, where a timeout leaves no key behind and costs the node nothing. The package is pure: it
// is told the time of each call and each reply, and reads no clock.
//
// The node's base is its shortest round trip. Its target is the base plus a quarter of the rest of
// the node timeout: 200 ms for a base of 100 ms and a timeout of 500 ms.
//
// A round begins with a write, and lasts until the reply to the last call of that write, the probe.
// If the window is less than half full then, and a later write of the round fills more than half,
// the last call of that write becomes the probe. A probe is late if it takes the whole timeout. A
// round is slow if its probe is late, or if none of its replies meets the target.
//
// After each round, the first of these rules that fits is applied:
//
//  1. Grow. The probe has met the target, so a window that is half full grows.
//  2. Jitter. The round is not slow, so the node has no standing queue. The window stays.
//  3. Distance. Three slow rounds in a row have about the same shortest round trip, or all rounds
//     have been slow for five seconds. A late probe restarts both counts. The route has become
//     longer, so the base follows, and the cuts of the rounds that were alike are undone.
//  4. Stall. The probe would have met the target but for one long silence, which says nothing about
//     the node's capacity. The window stays, unless this is the second late probe in a row.
//  5. Cut. The window shrinks to the number of calls that the node can answer within the target, at
//     the probe's pace. The queue may be that of other clients, so 16 calls remain, unless replies
//     come too late for their callers. For the next round, upkeep is limited to what the node
//     answers in two timeouts, or to 8 calls if that is more, so that it cannot pile up there.
//
// A small window has probably been cut for the queue of other clients, which can look like distance
// or a stall. So three rounds show distance only if the window had more than 32 calls before them,
// and a window of 16 calls or fewer excuses no stall after a slow round.
//
// Five seconds after its last cut, a window is at least as large as a new one.
//
// The window cannot take back calls that are in flight. If a busy node suddenly slows down,
// renewals wait behind those calls, and locks are at risk once they take half a TTL. With the
// default settings, that happens if a node is 300 ms away and can handle only a tenth of its load.
package window

import (
	"cmp"
	"math"
	"time"
)

// Kind says how the window treats a call.
type Kind uint8

const (
	// Upkeep keeps a lock held. It neither waits for the window nor takes room in it, and has a limit
	// only after the rule Cut.
	Upkeep Kind = iota
	// Ordinary calls, such as releases, have room beyond that of acquisitions.
	Ordinary
	// Acquisition begins a new lock.
	Acquisition
)

// These are numbers of calls.
const (
	initial     = 64
	largest     = 4096
	small       = 16 // what cuts leave while replies come in time
	leastUpkeep = 8  // of the limit for upkeep
	few         = 4  // so few calls say little about the node's capacity, even if they are late
)

const (
	// calmRounds is how many rounds within the target end the effects of a cut. Meanwhile the window
	// grows by one call at first, which evens out the shares of clients, and then ever faster.
	calmRounds = 9
	// distantRounds is how many alike rounds show a longer route.
	distantRounds = 3
	// memory is how long a cut lasts at most. Growth alone would not undo it, because that needs
	// enough traffic to fill the window. It is also how long a delay must last to count as distance,
	// if nothing else shows that.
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
	base       time.Duration // 0 until a reply has come within the timeout
	needed     time.Duration // see [Window.Needed]; 0 if unknown
	heardAt    time.Duration // when the latest reply came
	late       bool          // the latest probe was late
	inFlight   int
	used       int // the calls in flight that are not upkeep
	mostUpkeep int // 0: there is no limit
	round      round
	streak     streak
}

type round struct {
	awaited  int           // replies until the round ends; 0 between two rounds
	sentAt   time.Duration // when the probe was sent
	inFlight int           // when the probe was sent
	used     int           // of the window, when the probe was sent
	peak     int           // the most that was used
	first    bool          // the base was unknown when the round began
	shortest time.Duration // of the round trips so far
	silence  time.Duration // the longest time for which the next reply was overdue
	expired  bool          // the reply to an acquisition came after its caller had given up
}

// A streak is a series of slow rounds. It begins anew with each late probe.
type streak struct {
	began    time.Duration // when its first round ended; 0 if there is no streak
	shortest time.Duration // of its round trips
	plateau  plateau
}

// A plateau is the latest rounds of a streak, as far as their shortest round trips are alike.
type plateau struct {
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

// Admits reports whether there is room for a call. The node is behind if it owes replies that are
// late, and ordinary calls then have no more room than in a new window.
func (w *Window) Admits(k Kind, behind bool) bool {
	switch {
	case k == Upkeep:
		return w.mostUpkeep == 0 || w.inFlight-w.used < w.mostUpkeep
	case k == Acquisition:
		return w.used < w.size
	case behind:
		// The releases of a large window's late acquisitions would double the queue before the next renewal.
		return w.used < 4*min(w.size, initial)
	default:
		return w.used < 4*w.size
	}
}

// Needed returns how much of its timeout an acquisition must have left to be answered in time. That
// is the round trip of the latest probe that has met the target or caused a cut, and [Window.Ample] at most.
func (w *Window) Needed() time.Duration { return w.needed }

// Ample returns how much of its timeout an acquisition should have left if there is a choice. That
// allows for twice the target's queue at the node.
func (w *Window) Ample() time.Duration { return 2*w.target() - w.base }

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
		r.awaited, r.inFlight, r.sentAt, r.used = w.inFlight, w.inFlight, now, w.used
	}
	r.peak = max(r.peak, w.used)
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
		arrived := now - reply.Lag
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
	wasLate, wasSlow := w.late, w.streak.began != 0
	w.late = took >= w.timeout
	slow := w.late || r.shortest > target
	if slow {
		w.extendStreak(now)
	} else {
		w.streak = streak{}
	}

	stalled := r.silence >= w.timeout/4 && took-r.silence <= target
	recurs := w.late && wasLate || w.size <= small && wasSlow

	w.mostUpkeep = 0
	switch {
	case took <= target:
		w.grow(took)
	case !slow: // Jitter leaves the window as it is.
	case w.streak.plateau.rounds >= distantRounds && w.streak.plateau.size > 2*small:
		w.followDistance(r.shortest)
	case now-w.streak.began >= memory:
		w.followDistance(w.streak.shortest)
	case stalled && !recurs: // A stall leaves the window as it is.
	default:
		w.cut(now, took)
	}
}

func (w *Window) extendStreak(now time.Duration) {
	s, shortest := &w.streak, w.round.shortest
	if s.began == 0 || w.late {
		*s = streak{began: now, shortest: shortest}
	}
	s.shortest = min(s.shortest, shortest)

	const alike = 16 // Round trips are alike if they differ by a sixteenth at most.
	if (shortest - s.plateau.shortest).Abs() > shortest/alike {
		s.plateau = plateau{shortest: shortest, size: w.size, calm: w.calm}
	}
	s.plateau.rounds++
}

func (w *Window) grow(took time.Duration) {
	if w.round.used > w.size/2 {
		w.size = min(w.size+max(1, w.size>>(calmRounds-w.calm)), 2*w.round.peak, largest)
	}
	w.calm = min(w.calm+1, calmRounds)

	// A stall in the first round looks like the base, so that round is no measure.
	if !w.round.first {
		w.needed = took
	}
}

func (w *Window) followDistance(base time.Duration) {
	before := w.streak.plateau
	w.base, w.needed, w.streak = base, base, streak{}
	w.size, w.calm = max(w.size, before.size), max(w.calm, before.calm)
}

// cut limits upkeep, and shrinks the window by a quarter at least, unless the round has used too
// little of it to be the cause of the delay.
func (w *Window) cut(now, took time.Duration) {
	r := &w.round
	atPace := func(calls int, within time.Duration) int {
		return int(float64(calls) * float64(within) / float64(took))
	}
	w.mostUpkeep = max(leastUpkeep, atPace(r.inFlight, 2*w.timeout))

	harmless, least := w.size/2, min(w.size, small)
	if w.late {
		harmless = min(harmless, few)
	}
	if w.late || r.expired {
		least = 1
	}

	if r.used > harmless {
		w.size = max(least, min(w.size*3/4, atPace(r.used, w.target())))
		w.calm, w.cutAt, w.needed = 0, now, min(took, w.Ample())
	}
}
