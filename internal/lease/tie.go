package lease

import "time"

// This file is the tie-break. Simultaneous attempts can split the votes, so that none has a quorum.
// Each refusal names the token that is in the way, and all clients rank tokens alike. An attempt
// keeps its votes and asks again if the nodes of lower rivals would complete its quorum. Otherwise
// it concedes, and its keys are deleted. So the lowest rival always concedes, and the highest only
// to a holder. Databases avoid deadlocks in the same way, and call it wait-die.
//
// An attempt concedes only once it is [Lease.Blocked]. If it did so with votes in flight, its token
// could still reach a quorum, and the highest rival would take it for a holder.
//
// Exclusion does not depend on any of this: asking again is like an Acquire that arrives late.

// TieRounds is how often an attempt asks again, at most.
const TieRounds = 6

// Rank says how a rival compares with the attempt that it has refused.
type Rank uint8

// The ranks.
const (
	Unranked Rank = iota // takes no part in the tie-break, as a token of another library
	Lower
	Higher
)

// A Rival is the value for which a node has refused an attempt.
type Rival struct {
	Node int
	ID   string // equal for equal tokens, and for all readers
	Mark Mark
	Rank Rank
}

// Holder returns the position of a rival that has the quorum which its own client needs, or -1.
func (l Lists) Holder(rivals []Rival) int {
	for i, rival := range rivals {
		on := nodesOf(rivals, func(other Rival) bool { return other.ID == rival.ID })
		if l.Won(rival.Mark, on) {
			return i
		}
	}
	return -1
}

func nodesOf(rivals []Rival, which func(Rival) bool) (nodes Set) {
	for _, rival := range rivals {
		if which(rival) {
			nodes |= 1 << rival.Node
		}
	}
	return nodes
}

// A Tie is what a blocked attempt knows.
type Tie struct {
	Lists   Lists
	Granted Set
	Pending Set
	Rivals  []Rival // one for each node that has refused
	Round   int     // how often the attempt has asked again
	Stale   bool    // it has waited for a slow node since some of the refusals
}

// GoesOn reports whether the attempt asks again, once no vote is pending. Otherwise it concedes.
func (t Tie) GoesOn() bool {
	ours := t.Granted | t.Pending
	lower := nodesOf(t.Rivals, func(r Rival) bool { return r.Rank == Lower })
	higher := nodesOf(t.Rivals, func(r Rival) bool { return r.Rank == Higher })
	switch {
	case ours == 0: // Nobody can have conceded to this attempt.
		return false
	case t.Stale && t.Granted != 0: // Any of its rivals may have given up meanwhile.
		return t.Lists.Quorum(ours | lower | higher)
	case t.Lists.Holder(t.Rivals) >= 0:
		return false
	case higher != 0 && t.Round >= TieRounds/2:
		// Two attempts can both wait for the key of a lower rival that has died. The higher one needs
		// rounds to spare when the other gives up.
		return false
	}
	return t.Lists.Quorum(ours | lower)
}

// TieDelay returns how long an attempt waits before it asks again, given the longest round trip to
// a node. The delays double, and add up to about 160 ms and eight round trips. That outlasts a rival which
// first waits for a node that hangs.
func TieDelay(round int, roundTrip time.Duration) time.Duration {
	return (2500*time.Microsecond + roundTrip/8) << round
}
