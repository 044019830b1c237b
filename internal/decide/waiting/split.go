package waiting

import "time"

// This file has the rule split.

// judgeVotes decides whether the attempt that has just been refused may have split the votes.
func (w *Waiter) judgeVotes(v View) {
	r := w.attempt

	// The attempt may have reached one node before the release did, and needed that vote.
	w.hasTurn = w.woken && r.Granted
	w.admitted = w.admitted && w.hasTurn

	if r.Granted || !r.ByQuorum || w.woken {
		w.splits++
		w.splitDelay = w.afterSplit(v, w.splits)
	}
	w.outvoted = r.ByQuorum && !w.hasTurn
}

// countWithdrawnVote makes the latest attempt a split one, if its only vote came after its defeat.
func (w *Waiter) countWithdrawnVote(v View) {
	w.outvoted = false
	if w.splitDelay == 0 {
		w.splitDelay = w.afterSplit(v, w.retries)
	}
}

// mayBeTied reports whether the votes may have been split so that nobody has won.
func (w *Waiter) mayBeTied(p Place) bool {
	return w.splitDelay > 0 && (p.isFree() || !w.attempt.ByQuorum || w.hasTurn)
}

// afterSplit returns the sleep after split votes, whose random part is doubled n times.
func (w *Waiter) afterSplit(v View, n int) time.Duration {
	// Rivals need about as long as this attempt did, unless it waited for a node that hangs.
	attempt := min(max(w.attempt.Took, minRoundTrip), v.ClaimTime)
	return min(w.retryDelay(v), minRoundTrip+w.Random(doubled(attempt, n)))
}
