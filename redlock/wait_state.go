package redlock

// A waitState says what a caller waits for before its next attempt. The miss of each attempt chooses the next state.
//
// In the last three states, each attempt goes through the [pacer]. With [WithWaitForGuard], a caller that would
// give up in statePaused keeps its vigil instead, and then arrives anew; see wait_vigil.go.
type waitState int

const (
	// stateArriving: no attempt of this wait has failed. The caller waits in [strategy.begin], behind those that
	// are known to come first. If the nodes show it rivals there, the caller of a lock is in stateBehind at once.
	stateArriving waitState = iota

	// stateBehind: others hold the lock, or come first. An attempt that leads here ends the outage and
	// the pause in the news. The caller waits in [strategy.awaitTurn].
	stateBehind

	// statePaused: a quorum could vote if a guard did not pause. wait.pause is set, and stays set until
	// the lock is found taken. The caller waits in [wait.awaitPause], for one pause and its tolerance at most.
	statePaused

	// stateSlotMoves: a quorum could vote if a cluster were not moving the slot. The caller waits in
	// [wait.awaitSlot], and uses up no tolerance.
	stateSlotMoves

	// stateOutage: too many nodes have failed. The outage in the news is set, unless the Locker is closing.
	// The caller waits in [wait.awaitNodes], for its tolerance at most.
	stateOutage
)

// stateAfter returns the state in which a failed attempt leaves its caller.
func stateAfter(m *miss) waitState {
	switch {
	case m.is(ErrTaken):
		return stateBehind
	case m.Pause > 0:
		return statePaused
	case m.slotMoves:
		return stateSlotMoves
	}
	return stateOutage
}
