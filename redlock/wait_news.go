package redlock

import (
	"cmp"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/blame"
)

// news is what the callers of a local queue have heard from the nodes. It is the only field of a wait
// that has a miss. The head writes it, and so do the replies to attempts that were cut short.
type news struct {
	mu    sync.Mutex // mu guards heard. Late replies take it under the mutex of a lock.
	heard heard
}

// heard is the content of [news].
type heard struct {
	// last is the latest miss of a head, by which the next head begins. A win leaves it in place.
	last *miss

	// reason is the miss for the errors of callers that give up. Late replies can make it newer than last,
	// so it never decides who makes an attempt.
	reason blame.News[*miss]

	// outage is when the present series of attempts in [stateOutage] began.
	outage moment
	// pause is when a head first met a pause, unless a quorum has replied to an attempt since.
	pause moment
	// taken is when a head last got the lock or found it taken.
	taken moment
}

// A moment is a reading of the Locker's clock, if it is set. In virtual time, 0 is a reading too.
type moment struct {
	at    time.Duration
	isSet bool
}

func momentAt(at time.Duration) moment { return moment{at, true} }

// isSince reports whether the moment is set, and not before a time.
func (m moment) isSince(at time.Duration) bool { return m.isSet && m.at >= at }

func (n *news) get() heard {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.heard
}

func (n *news) update(change func(*heard)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.heard)
}

// lastIs reports whether the latest miss of a head has an outcome.
func (h heard) lastIs(outcome error) bool { return h.last != nil && h.last.is(outcome) }

// isPaused reports whether the latest attempt has met the pause of a guard.
func (h heard) isPaused() bool { return h.pause.isSet && h.last.Pause > 0 }

// noteAttempt records a failed attempt of the head. Only attempts tell when an outage begins or
// ends: nodes that grant nothing may still answer a join.
func (n *news) noteAttempt(m *miss, now time.Duration) {
	n.update(func(h *heard) {
		if m.isOutage() {
			h.outage = cmp.Or(h.outage, momentAt(now))
		} else {
			h.outage = moment{}
		}

		switch {
		case m.is(ErrTaken):
			h.pause = moment{}
		case m.Pause > 0:
			h.pause = cmp.Or(h.pause, momentAt(now))
		}
		h.note(m, now)
	})
}

// noteWin records that the head has got a lock.
func (n *news) noteWin() { n.update(func(h *heard) { h.outage, h.pause = moment{}, moment{} }) }

// noteHeld tells the callers behind a winner that the lock is taken. They may give up before the next attempt.
func (n *news) noteHeld(m *miss, now time.Duration) { n.update(func(h *heard) { h.note(m, now) }) }

func (h *heard) note(m *miss, now time.Duration) {
	h.noteForNextHead(m, now)
	h.reason.Trust(m.finding())
}

func (h *heard) noteForNextHead(m *miss, now time.Duration) {
	if m.is(ErrTaken) {
		h.taken = momentAt(now)
	}
	h.last = m
}

// noteAsking records that the head is about to ask the nodes again, or leaves that to the next one.
func (n *news) noteAsking(now time.Duration) { n.update(func(h *heard) { h.reason.Ask(now) }) }

// confirmRivals records that a late reply has shown others that come first.
func (n *news) confirmRivals(now time.Duration) {
	n.update(func(h *heard) { h.reason.ConfirmRivals(now) })
}

// adopt records what a new head has met before it queued up, and reports whether no earlier head has
// met anything. m may be nil.
func (n *news) adopt(m *miss) (isFirst bool) {
	n.update(func(h *heard) {
		isFirst = h.last == nil
		if isFirst && m != nil {
			h.last = m
			h.reason.Trust(m.finding())
		}
	})
	return isFirst
}

// learnFrom copies what the heads of another local queue have met. An outage is not copied, because the
// caller's next attempt dates it.
func (n *news) learnFrom(other *news) {
	theirs := other.get()
	n.update(func(h *heard) {
		h.last, h.reason, h.pause = cmp.Or(theirs.last, h.last), cmp.Or(theirs.reason, h.reason), theirs.pause
		if theirs.taken.isSince(h.taken.at) {
			h.taken = theirs.taken
		}
	})
}

// reportTo makes an attempt whose caller has given up tell n of its failure, now or when that is certain.
func (r *request) reportTo(n *news) {
	r.lock.mu.Lock()
	defer r.lock.mu.Unlock()
	r.lock.readLocked()
	r.news = n
	r.reportLateLocked()
}

// reportLateLocked reports rivals and a lack of quorum once each, because the reply of one slow node
// would make old votes seem new. During a move, one list can show rivals before the other fails.
func (r *request) reportLateLocked() {
	switch now := r.lock.now; {
	case r.news == nil:
		return
	case r.lacksQuorumLocked():
		failure := r.failureLocked(ErrNoQuorum).finding()
		r.news.update(func(h *heard) { h.reason.FailedLate(failure, now) })
		r.news = nil
	case !r.confirmedRivals && r.tallyLocked().Denied():
		// This begins no ErrTaken: on slow nodes, the keys may be those of other attempts that were cut short.
		r.news.confirmRivals(now)
		r.confirmedRivals = true
	}
}

func (m *miss) finding() *blame.Finding[*miss] {
	return &blame.Finding[*miss]{Miss: m, Failed: !m.is(ErrTaken), ShowsKey: m.showsKey(), ReplyTime: m.replyTime()}
}
