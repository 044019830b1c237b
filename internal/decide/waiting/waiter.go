package waiting

import (
	"math"
	"time"
)

// Waiter is the state of one caller. Set the exported fields before the first event, which is
// Yielded or Taken: a caller that meets nobody needs no policy.
type Waiter struct {
	MinDelay, MaxDelay time.Duration // the bounds of the retry delay
	AlwaysPoll         bool          // the caller wants no backoff
	Random             Random
	Role               Role

	step    Step   // the latest step
	onTimer Action // what follows the current sleep

	node    int   // where the latest join went
	sent    bool  // that join was sent
	placed  bool  // the node has replied to it
	woken   bool  // the waiter has been given a turn since
	owed    bool  // that turn came during an attempt, and is still unused
	ahead   int   // the fewest waiters that were ahead since the latest attempt
	avoided Nodes // the nodes that the holder lacks

	refusing      Nodes         // the nodes that have replied to a join with an error
	refusingUntil time.Duration // when those that vote again get another chance

	hasTurn    bool // the next attempt uses a turn
	admitted   bool // that turn came from another reader
	metReaders bool // readers have held the lock during the wait

	tried          bool          // an attempt has been refused
	attempt        Attempt       // the latest such attempt
	attemptEndedAt time.Duration // when it ended
	progressAt     time.Duration // when the waiter last made an attempt or moved up
	retries        int           // the attempts and rechecks since the last turn
	retriedAt      time.Duration // when the first of them was counted
	splits         int           // the attempts in a row that may have split the votes
	splitDelay     time.Duration // the sleep after the latest attempt if it is one of them, or 0
	lackedAt       time.Duration // when an attempt first showed that a holder lacks the queue's node, or 0
}

// Avoided returns the nodes at which the waiter does not want to queue.
func (w *Waiter) Avoided() Nodes { return w.avoided | w.refusing }

// MustLeave reports whether a caller that stops waiting has to tell the node. A wake-up removes
// the waiter from the queue, but an unused turn must be passed on.
func (w *Waiter) MustLeave(won bool) bool { return !won || !w.woken || !w.placed }

// Tried reports whether an attempt has been refused during the wait.
func (w *Waiter) Tried() bool { return w.tried }

// Handle takes an event, and returns what to do next.
func (w *Waiter) Handle(e Event, v View) Step {
	w.step = w.next(e, v)
	return w.step
}

func (w *Waiter) next(e Event, v View) Step {
	w.placed = w.placed || e.Kind == Joined
	w.metReaders = w.metReaders || e.Kind == Admitted || e.Attempt.Shared || e.Place.Shared // bar

	admitted := e.Kind == Admitted && w.Role == Reader
	// A wake-up and the reply to a join can both announce the same turn.
	if turn := e.Kind == Woken || admitted || e.Place.IsTurn(); turn && !w.woken {
		w.woken, w.owed, w.retries = true, w.step.Do == Try, 0
		w.hasTurn, w.admitted = true, admitted
		return Step{Do: Try}
	}

	if w.step.Do == Try && e.Kind != Taken {
		return w.step
	}

	switch e.Kind {
	case Yielded:
		w.progressAt, w.ahead = v.Now, math.MaxInt
		return w.join()
	case Taken:
		return w.foundTaken(e.Attempt, v)
	case JoinSent: // rejoin
		w.node, w.sent, w.placed, w.woken = v.Node, true, false, false
		return w.sleep(v, w.capToDeadline(v, v.ClaimTime+replySlack), Try)
	case JoinUnsent:
		w.sent = false
		return w.withoutQueue(v)
	case Joined:
		return w.joined(e.Place, v)
	case JoinRefused:
		// If all nodes refuse, the waiter polls. The next poll must come in time to put this off again,
		// or it would try every node each time.
		w.refusingUntil = v.Now + maxBackoff + min(w.MaxDelay, maxSleep)
		if !w.refusing.Has(w.node) && !v.OnlyNode { // rejoin
			w.refusing |= 1 << w.node
			return w.join()
		}
		return w.withoutQueue(v)
	case JoinFailed:
		if v.Node != w.node { // rejoin
			return w.join()
		}
		return w.withoutQueue(v)
	case Resubscribed:
		if !w.sent || e.Node == w.node || v.Node != w.node { // rejoin
			return w.join()
		}
	case TimedOut:
		if w.onTimer == Try {
			return Step{Do: Try}
		}
		w.countRetry(v)
		w.splitDelay = 0
		return w.join()
	case Admitted: // expiry
		if w.BarsReaders() && w.step.Until > v.Now+BarEvery {
			return w.sleep(v, max(BarEvery, v.MinSleep), Join)
		}
	case Woken: // This turn has been used.
	}
	return w.step
}

func (w *Waiter) foundTaken(r Attempt, v View) Step {
	w.tried, w.attempt, w.attemptEndedAt = true, r, v.Now
	w.progressAt, w.ahead = v.Now, math.MaxInt
	w.avoided &^= r.Refused
	if v.Now >= w.refusingUntil {
		w.refusing &= r.Failed
	}
	w.splitDelay = 0

	if w.owed { // turn
		w.owed = false
		return Step{Do: Try}
	}

	w.countRetry(v)
	// stray: The attempt may have reached one node before the release did, and needed that vote.
	w.hasTurn = w.woken && r.Granted != 0 && r.Refused.Has(w.node)
	w.admitted = w.admitted && w.hasTurn

	if r.Granted != 0 || r.Failed.Has(v.Node) || w.woken { // split
		w.splits++
		// Rivals need about as long as this attempt did, unless it waited for a node that hangs.
		attempt := min(max(r.Took, minRoundTrip), v.ClaimTime)
		w.splitDelay = min(w.retryDelay(v), minRoundTrip+w.Random(doubled(attempt, w.splits)))
	}
	return w.join()
}

// joined applies the first rule that fits the waiter's place.
func (w *Waiter) joined(p Place, v View) Step {
	// Only a new best place is progress, because waiters that came together swap places as they rejoin.
	if p.Ahead < w.ahead {
		w.progressAt, w.ahead = v.Now, p.Ahead
	}

	free, split := p.TTL == 0, w.splitDelay > 0
	if v.OnlyNode && !free { // recheck: the key is no stray, so the queue waits for a reason
		w.progressAt = v.Now
	}

	// The key that a join finds may be another waiter's, so it does not outweigh a vote of the node.
	unheld := w.attempt.Granted.Has(w.node) || free && !w.attempt.Refused.Has(w.node)
	lacking := split && unheld && w.attempt.ByQuorum && !w.attempt.Shared
	if lacking && w.lackedAt == 0 {
		w.lackedAt = max(w.attemptEndedAt, 1)
	}

	switch {
	case lacking && w.attemptEndedAt-w.lackedAt > AfterClaim(v.ClaimTime) && !w.avoided.Has(w.node): // follow
		w.avoided |= 1 << w.node
		return w.join()
	case split && (free || !w.attempt.ByQuorum || w.hasTurn): // split
		return w.sleep(v, w.splitDelay, Try)
	case !free:
		w.splits = 0
	}

	lacksReaders := w.attempt.Shared && !p.Shared && !v.OnlyNode
	stray := !free && (v.Stray || lacksReaders)
	afterClaim := max(AfterClaim(v.ClaimTime), min(p.Claim, maxBackoff), v.MinSleep)
	switch {
	case v.Now-w.progressAt >= maxBackoff: // recheck
		return Step{Do: Try}
	case v.Overdue && !w.tried && !free: // stray
		return Step{Do: Try}
	case free && p.Ahead == 0 && p.Claim > 0 && w.capToDeadline(v, afterClaim) == afterClaim: // claim
		return w.sleep(v, max(min(p.Claim, maxBackoff)+time.Millisecond, v.MinSleep), Join)
	case free && p.Ahead == 0 && w.attempt.Barred && !v.PollOnly: // bar: only a turn would let it in
		return w.sleep(v, afterClaim, Join)
	case free && p.Ahead > 0 && !p.WokeHead && w.mayHaveHiddenRelease(v): // split
		return w.sleep(v, max(v.ClaimTime, v.MinSleep), Join)
	case free && p.Ahead == 0, v.PollOnly && !w.tried: // yield, but leave time for an attempt
		return w.sleep(v, w.capToDeadline(v, afterClaim), Try)
	case v.PollOnly || w.AlwaysPoll || w.attempt.Foreign: // poll
		return w.sleep(v, w.retryDelay(v), Try)
	case p.Shared && w.Role == Reader: // admit
		return w.besideReaders(p, v)
	case stray && p.Ahead == 0 && !w.tried: // stray, but yield to the waiter that this process has woken
		return w.sleep(v, w.untilClaimEnds(v), Try)
	case stray && w.BarsReaders(): // stray: the readers ahead of this writer may be barred
		return w.sleep(v, max(min(w.backoff(v), w.untilExpiry(p, v), BarEvery), v.MinSleep), Try)
	case stray && !w.tried && v.UntilDeadline < ContendedFor: // stray
		return w.sleep(v, v.UntilDeadline/2, Try)
	case p.Shared && p.Ahead > 0 && w.BarsReaders(): // expiry
		return w.sleep(v, max(min(BarEvery, w.untilExpiry(p, v)+w.stagger(p, expiryStep)), v.MinSleep), Join)
	case p.Shared && p.Ahead == 0 && min(w.backoff(v), w.untilExpiry(p, v)) > BarEvery: // expiry
		return w.sleep(v, max(BarEvery, v.MinSleep), Join)
	case p.Ahead == 0: // backoff
		return w.sleep(v, max(min(w.backoff(v), w.untilExpiry(p, v)), v.MinSleep), Try)
	}

	stagger := w.stagger(p, w.retryDelay(v)) // recheck
	if v.Contended || free {                 // The lock is changing hands, so this reply is soon out of date.
		stagger = min(stagger, ContendedFor+w.Random(ContendedFor))
	}
	expiry := w.untilExpiry(p, v) + w.stagger(p, expiryStep)
	return w.sleep(v, max(min(w.backoff(v)+stagger, expiry), v.MinSleep), Join)
}

// untilClaimEnds returns for how long a first attempt lets the waiter pass that this process has woken.
func (w *Waiter) untilClaimEnds(v View) time.Duration {
	return w.capToDeadline(v, min(max(v.ClaimedUntil-v.Now, 0), maxBackoff))
}

// mayHaveHiddenRelease reports whether the waiter has just had the vote of the queue's node. A
// recheck or an older client's release that has met that vote has woken nobody, and neither does the
// cleanup of a defeat.
func (w *Waiter) mayHaveHiddenRelease(v View) bool {
	return w.tried && !w.attempt.Refused.Has(w.node) && v.Now-w.attemptEndedAt <= 2*v.ClaimTime
}

// withoutQueue returns the sleep of a waiter that has no place.
func (w *Waiter) withoutQueue(v View) Step {
	switch {
	case !w.tried: // yield
		return w.sleep(v, max(min(w.retryDelay(v), Yield(v.ClaimTime, v.UntilDeadline)), w.untilClaimEnds(v)), Try)
	case w.splitDelay > 0: // split
		return w.sleep(v, w.splitDelay, Try)
	}
	return w.sleep(v, w.retryDelay(v), Try) // poll
}

func (w *Waiter) join() Step { return Step{Do: Join, Quiet: w.splitDelay} }

func (w *Waiter) sleep(v View, d time.Duration, then Action) Step {
	if w.AlwaysPoll && w.tried && d > w.MaxDelay { // poll
		d, then = w.retryDelay(v), Try
	}
	w.onTimer = then
	return Step{Do: Sleep, Until: v.Now + min(d, maxSleep)}
}

// capToDeadline shortens a sleep so that there is time for a first attempt. Doing so for later
// attempts would make them ever more frequent as the deadline approaches.
func (w *Waiter) capToDeadline(v View, d time.Duration) time.Duration {
	if w.tried {
		return d
	}
	return min(d, v.UntilDeadline/2)
}

func (w *Waiter) retryDelay(v View) time.Duration {
	return min(max(w.MinDelay+w.Random(w.MaxDelay-w.MinDelay+1), v.MinSleep), maxSleep)
}

func (w *Waiter) countRetry(v View) {
	if w.retries++; w.retries == 1 {
		w.retriedAt = v.Now
	}
}

// backoff doubles with each retry, but grows no faster than time passes.
func (w *Waiter) backoff(v View) time.Duration {
	first := min(max(w.MinDelay, v.MinSleep), maxSleep)
	return max(first, min(doubled(first, w.retries), 2*first+v.Now-w.retriedAt, maxBackoff))
}

// untilExpiry returns the time until the key expires at the queue's node or on a quorum.
func (w *Waiter) untilExpiry(p Place, v View) time.Duration {
	d := maxSleep
	if p.TTL > 0 {
		d = min(d, p.TTL)
	}
	// A TTL that has already ended is a reason for an attempt, which is up to the head.
	if left := w.attempt.TTL - (v.Now - w.attemptEndedAt); w.attempt.TTL > 0 && (left > 0 || p.Ahead == 0) {
		d = min(d, max(left, 0))
	}
	return d + time.Millisecond // Redis rounds TTLs to milliseconds.
}

// stagger returns how much longer than the head a waiter sleeps. It is random, so that somebody
// wakes early even if all waiters near the head have died.
func (w *Waiter) stagger(p Place, perPlace time.Duration) time.Duration {
	return w.Random(min(time.Duration(min(p.Ahead, 1000))*perPlace, maxStagger) + 1)
}
