package sim_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock"
)

// A verdict says whether the result of a request agrees with what has really happened.
type verdict uint8

const (
	served verdict = iota
	trulyTaken
	trulyNoQuorum
	trulyOverdue
	trulyPaused
	trulyUnknown
	outageUnnoticed

	// The verdicts from here on are untrue errors.
	takenWithoutRival
	takenInOutage
	noQuorumWithoutOutage
	pauseWithoutPause
	pauseNotNamed
	silentAboutOutage
	silentAboutHolder
	strangeError

	verdicts
)

func (v verdict) isUntrue() bool { return v >= takenWithoutRival }

func (v verdict) String() string {
	return [verdicts]string{
		served:          "served",
		trulyTaken:      "ErrTaken with a rival",
		trulyNoQuorum:   "ErrNoQuorum in an outage",
		trulyOverdue:    "ErrNoQuorum of nodes that are overdue",
		trulyPaused:     "ErrNoQuorum with Pause in a pause",
		trulyUnknown:    "only the context's error",
		outageUnnoticed: "no ErrNoQuorum in an outage that the process could not know of",

		takenWithoutRival:     "UNTRUE: ErrTaken without a rival",
		takenInOutage:         "UNTRUE: ErrTaken in a known outage",
		noQuorumWithoutOutage: "UNTRUE: ErrNoQuorum without an outage",
		pauseWithoutPause:     "UNTRUE: Pause outside a pause",
		pauseNotNamed:         "UNTRUE: ErrNoQuorum without Pause in a known pause",
		silentAboutOutage:     "UNTRUE: only the context's error in a known outage",
		silentAboutHolder:     "UNTRUE: only the context's error behind a holder",
		strangeError:          "UNTRUE: an error of no kind, or of two",
	}[v]
}

const (
	// By the manual, a node is overdue after four round trips and overdueSlack.
	overdueSlack = 55 * time.Millisecond
	// tripJitter is the most that the network adds to a round trip.
	tripJitter = nearby
	// connectionTrips is how many round trips it takes at most to open a connection, and to get a vote on it.
	connectionTrips = 4
	// longestPauseRetry is how long a waiter sleeps at most between two attempts in a pause.
	longestPauseRetry = time.Second
	// longestReturn is how long a process may take to find that a node is well again.
	longestReturn = 2 * time.Second
)

// judgeRequest must be called when the history is over.
func (h *chronicle) judgeRequest(q *request) verdict {
	isTaken, isNoQuorum := errors.Is(q.err, redlock.ErrTaken), errors.Is(q.err, redlock.ErrNoQuorum)
	hasEnded := errors.Is(q.err, context.DeadlineExceeded) || errors.Is(q.err, context.Canceled)

	// News takes time, so what was so just before a wait may be the latest that its process has heard.
	news := span{q.wait.from - 2*h.longestTrip(q.wait) - 5*time.Millisecond, q.wait.to}

	switch {
	case q.err == nil:
		return served
	case isTaken && isNoQuorum:
		return strangeError
	case isTaken:
		return h.judgeTaken(q, news)
	case isNoQuorum:
		return h.judgeNoQuorum(q, news)
	case hasEnded:
		return h.judgeSilence(q, news)
	}
	return strangeError
}

func (h *chronicle) judgeTaken(q *request, news span) verdict {
	outage, inOutage := h.outageAround(q)
	switch {
	case !h.hadRival(q, news):
		return takenWithoutRival
	case !inOutage:
		return trulyTaken
	case outage.state.replies() && h.wasKeptOut(q, news): // Such a node can still show a holder.
		return trulyTaken
	case h.couldKnow(q, outage):
		return takenInOutage
	}
	return outageUnnoticed
}

func (h *chronicle) judgeNoQuorum(q *request, news span) verdict {
	failed, paused, overdue := h.unwellNodes(q.process, news)
	if pauseOf(q.err) > 0 {
		// Attempts are further apart in a pause, so a failed node beside it is the latest news for longer.
		failed, _, _ = h.unwellNodes(q.process, span{news.from - longestPauseRetry, news.to})
		if len(paused) == 0 || !h.breaksQuorum(slices.Concat(failed, paused, overdue)) {
			return pauseWithoutPause
		}
		return trulyPaused
	}

	switch {
	case h.breaksQuorum(failed):
		return trulyNoQuorum
	case h.breaksQuorum(slices.Concat(failed, overdue)):
		return trulyOverdue
	case !h.breaksQuorum(slices.Concat(failed, overdue, paused)):
		return noQuorumWithoutOutage
	case len(failed)+len(overdue) == 0:
		return pauseNotNamed
	}
	return trulyNoQuorum
}

// judgeSilence judges an error that says only why the context has ended.
func (h *chronicle) judgeSilence(q *request, news span) verdict {
	outage, inOutage := h.outageAround(q)
	switch {
	case inOutage && h.couldKnow(q, outage):
		return silentAboutOutage
	case inOutage:
		return outageUnnoticed
	case h.wasBehindHolders(q, news):
		return silentAboutHolder
	}
	return trulyUnknown
}

// longestTrip returns the longest round trip of any packet that may be under way about that time.
func (h *chronicle) longestTrip(about span) time.Duration {
	longest := h.farTrip
	for _, s := range h.spells {
		if about.meets(span{s.from, s.to + 3*s.trip}) {
			longest = max(longest, s.trip)
		}
	}
	return longest + tripJitter
}

func (q *request) conflictsWith(other *request) bool {
	return q != other && (!q.shared || !other.shared) && haveCommon(q.names, other.names)
}

// needs reports whether this is the key of one of the request's names, or of a permit for it.
func (q *request) needs(key string) bool {
	if semaphore, _, isPermit := scripts.CutPermit(key); isPermit {
		key = semaphore
	}
	return slices.Contains(q.names, key)
}

// hadRival reports whether others had the lock, some of its votes, or an earlier place in the queue.
// Earlier callers of the same process that get nothing themselves are no rivals, unless a node says so.
func (h *chronicle) hadRival(q *request, news span) bool {
	isRival := func(other *request) bool {
		return (other.err == nil || other.process != q.process) &&
			news.meets(span{other.wait.from, max(other.wait.to, other.released)}) && q.conflictsWith(other)
	}
	passesOver := func(x exchange) bool { return x.process == q.process && news.has(x.at) }
	return slices.ContainsFunc(h.requests, isRival) || slices.ContainsFunc(h.passedOver, passesOver) || h.wasKeptOut(q, news)
}

// wasKeptOut reports whether more than a place in a queue was in the way.
func (h *chronicle) wasKeptOut(q *request, news span) bool {
	refuses := func(x exchange) bool {
		return x.process == q.process && news.has(x.at) && slices.ContainsFunc(x.keys, q.needs)
	}
	return slices.ContainsFunc(h.refusals, refuses) || h.knewOfKey(q, news)
}

// knewOfKey reports whether a node still had a key in the way that it had shown to the process,
// or that of a holder. The keys of attempts that were cut short do not count until they have refused another.
func (h *chronicle) knewOfKey(q *request, news span) bool {
	return slices.ContainsFunc(h.keys, func(k *keyLife) bool {
		at, shown := k.shownAt[q.process]
		return news.meets(k.span) && q.needs(k.key) && (h.winners[k.value] || (shown && at <= news.to))
	})
}

// wasBehindHolders reports whether the same holders kept a request out all the time, and healthy nodes
// had four round trips to say so.
func (h *chronicle) wasBehindHolders(q *request, news span) bool {
	isRecent := func(s spell) bool { return news.meets(span{s.from, s.to + longestReturn}) }
	failed, paused, _ := h.unwellNodes(q.process, news)
	if q.wait.length() < 4*h.longestTrip(q.wait) || slices.ContainsFunc(h.spells, isRecent) || len(failed)+len(paused) > 0 {
		return false
	}

	// A caller for several names may spend its wait in the queue of one that is free, so all must be held.
	holders := 0
	for _, other := range h.requests {
		heldAllAlong := other.err == nil && span{other.wait.to, other.holdEnd}.covers(q.wait)
		lacks := func(name string) bool { return !slices.Contains(other.names, name) }
		if heldAllAlong && q.conflictsWith(other) && !slices.ContainsFunc(q.names, lacks) {
			holders++
		}
	}
	return holders >= max(h.permits, 1)
}

// unwellNodes returns the nodes that may have been unable to vote for a process at some time of news.
func (h *chronicle) unwellNodes(process int, news span) (failed, paused, overdue []int) {
	for _, s := range h.spells {
		for _, node := range s.nodes {
			// A failure is the latest news until the next attempt, which a retry delay can put off.
			back := h.returnOf(process, node, s)
			lately := news.meets(span{s.from, back + redlock.DefaultMaxRetryDelay})

			switch {
			case lately && s.state != stateSlow:
				failed = append(failed, node)
			case lately && h.voteTime(s) > 4*(h.healthyTrip(node)-tripJitter)+overdueSlack:
				overdue = append(overdue, node)
			}
			if h.guarded && s.state.restarts() && news.meets(span{s.to, h.latestPauseStart(process, node, s) + h.pause()}) {
				paused = append(paused, node)
			}
		}
	}
	return failed, paused, overdue
}

// voteTime returns how long a slow node may take to vote. Under the failover guard, an attempt can have to
// wait until a new connection has shown that the server is still the master.
func (h *chronicle) voteTime(slow spell) time.Duration {
	if h.guarded && h.current == 1 {
		return connectionTrips * (slow.trip + tripJitter)
	}
	return slow.trip + tripJitter
}

// returnOf returns when a process could use a node again after a spell.
func (h *chronicle) returnOf(process, node int, s spell) time.Duration {
	back, reconnected := s.to+max(s.trip, h.healthyTrip(node)), false
	soon := span{s.to, s.to + longestReturn}
	for _, x := range h.returns {
		if x.process == process && x.node == node && soon.has(x.at) {
			back, reconnected = max(back, x.at), true
		}
	}

	// The node can fail again before the process has tried to reconnect.
	for _, next := range h.spells {
		if s.state.restarts() && !reconnected && soon.has(next.from) && slices.Contains(next.nodes, node) {
			back = max(back, next.from)
		}
	}
	return back
}

// latestPauseStart returns by when the pause after a restart has begun: at the guard's first run on the
// server. On several nodes, a process may also count from its own next connection.
func (h *chronicle) latestPauseStart(process, node int, s spell) time.Duration {
	first := func(signs []exchange, isSign func(exchange) bool) time.Duration {
		if i := slices.IndexFunc(signs, isSign); i >= 0 {
			return signs[i].at
		}
		return h.now()
	}

	if h.current == 1 {
		return first(h.guardRuns, func(x exchange) bool { return x.at > s.to && !h.refusesWritesAt(x.at) })
	}
	return max(
		first(h.guardRuns, func(x exchange) bool { return x.at > s.to && x.node == node && !h.refusesWritesAt(x.at) }),
		first(h.returns, func(x exchange) bool { return x.at > s.to && x.node == node && x.process == process }),
	)
}

// refusesWritesAt reports whether some node does. The guard cannot note a pause there.
func (h *chronicle) refusesWritesAt(at time.Duration) bool {
	return slices.ContainsFunc(h.spells, func(s spell) bool { return s.state.replies() && s.has(at) })
}

// outageAround returns a spell that has kept a quorum from granting anything for the whole of a wait.
func (h *chronicle) outageAround(q *request) (outage spell, found bool) {
	all := slices.Clone(h.spells)
	for _, s := range h.spells {
		if h.guarded && s.state.restarts() {
			all = append(all, spell{span: span{s.to, s.to + h.pause()}, state: statePaused, nodes: s.nodes})
		}
	}

	for _, s := range all {
		certain := span{s.from + h.longestTrip(span{s.from, s.from}), s.to} // Earlier replies have arrived by then.
		if s.state != stateSlow && certain.covers(q.wait) && h.breaksQuorum(s.nodes) {
			return s, true
		}
	}
	return spell{}, false
}

// couldKnow reports whether the process of a request had learnt of an outage by the end of the wait.
func (h *chronicle) couldKnow(q *request, outage spell) bool {
	switch {
	case q.ending == afterOneAttempt, h.sawFailedAttempt(q, outage):
		return true
	case outage.state.replies() && h.heardFailures(q, outage):
		return true
	case q.ending == atCancellation: // Such a caller has a reason of its own, so a short silence is no outage for it.
		return false
	case outage.state == statePaused:
		return h.metPause(q, outage)
	case outage.state.replies():
		return false
	}
	return h.foundOverdue(q, outage)
}

// learnsFrom reports whether a request gets to know the outcome of another's attempts. Writers of one
// process queue behind each other for the same names. Other callers make attempts side by side.
func (h *chronicle) learnsFrom(q, other *request) bool {
	queues := func(q *request) bool { return h.demand != forPermit && !q.shared && !q.ending.isSingle() }
	return q == other || (queues(q) && queues(other) && q.process == other.process && slices.Equal(q.names, other.names) &&
		other.wait.from < q.wait.from && q.wait.from < other.wait.to)
}

// sawFailedAttempt reports whether a request has learnt from an attempt that has failed in the outage.
func (h *chronicle) sawFailedAttempt(q *request, outage spell) bool {
	// An earlier failure counts only if the wait is long enough for the answer to a further attempt.
	since := q.wait.from
	if outage.state != stateHung && q.wait.length() > 2*h.longestTrip(q.wait) {
		since = outage.from
	}

	return slices.ContainsFunc(h.attempts, func(a attemptSeen) bool {
		return a.from > outage.from && since < a.to && a.to < q.wait.to && h.learnsFrom(q, a.by) && errors.Is(a.err, redlock.ErrNoQuorum)
	})
}

// heardFailures reports whether too many nodes have answered an attempt with an error, all within the
// wait of a request that learns from it. The attempt's own caller may have given up before the answers.
func (h *chronicle) heardFailures(q *request, outage spell) bool {
	oneWay := (h.longestTrip(q.wait) + tripJitter) / 2
	return slices.ContainsFunc(h.attempts, func(a attemptSeen) bool {
		if a.from < q.wait.from || a.from+2*oneWay >= q.wait.to || !h.learnsFrom(q, a.by) {
			return false
		}

		var nodes []int
		for _, x := range h.failures {
			isAnswer := x.process == q.process && span{a.from, a.from + oneWay}.has(x.at)
			if isAnswer && slices.ContainsFunc(x.keys, q.needs) && slices.Contains(outage.nodes, x.node) && !h.mayBeRetried(x) {
				nodes = append(nodes, x.node)
			}
		}
		return h.breaksQuorum(nodes)
	})
}

// mayBeRetried reports whether the process was opening a connection to the node when it got a failure. A
// pool then tries the call again, since the address may lead to a new master, and so the failure is no vote.
func (h *chronicle) mayBeRetried(failure exchange) bool {
	trip := h.longestTrip(span{failure.at, failure.at})
	about := span{failure.at - connectionTrips*trip, failure.at + trip}
	return slices.ContainsFunc(h.dials, func(x exchange) bool {
		return x.process == failure.process && x.node == failure.node && about.has(x.at)
	})
}

// metPause reports whether any attempt of the process has been refused for this pause.
func (h *chronicle) metPause(q *request, pause spell) bool {
	return slices.ContainsFunc(h.attempts, func(a attemptSeen) bool {
		return a.by.process == q.process && a.from > pause.from && a.to < q.wait.to && pauseOf(a.err) > 0
	})
}

// foundOverdue reports whether the process has asked too many of the nodes during an outage, and their
// replies were overdue by the end of the wait.
func (h *chronicle) foundOverdue(q *request, outage spell) bool {
	patience := 5*(h.farTrip+tripJitter) + overdueSlack
	if outage.from > h.spells[0].from { // An earlier spell can lengthen the round trips that a process has measured.
		patience = redlock.DefaultNodeTimeout + overdueSlack + tripJitter
	}
	inTime := span{outage.from, q.wait.to - patience}

	// A process cannot tell a hang from a stall of its own, in which it reads no replies. But no wait begins
	// during a stall. So the questions of unrelated callers count only if they are older than the wait.
	before := span{inTime.from, min(inTime.to, q.wait.from)}

	var nodes []int
	for _, x := range h.questions {
		if x.process == q.process && before.has(x.at) && slices.Contains(outage.nodes, x.node) {
			nodes = append(nodes, x.node)
		}
	}
	isInTime := func(a attemptSeen) bool {
		return a.by.process == q.process && (before.has(a.from) || (inTime.has(a.from) && h.learnsFrom(q, a.by)))
	}
	return h.breaksQuorum(nodes) || slices.ContainsFunc(h.attempts, isInTime)
}
