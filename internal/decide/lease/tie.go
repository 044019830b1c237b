package lease

import (
	"slices"
	"time"
)

// This file is the tie-break. Simultaneous attempts can split the votes, so that none has a quorum.
// Each node that refuses names the token in the way, and all clients rank tokens alike. An attempt
// keeps its votes and asks again if the nodes of lower rivals would complete its quorum. Otherwise
// it concedes, and its keys are deleted. So the lowest rival always concedes, and the highest only
// to a holder. Databases avoid deadlocks in the same way, and call it wait-die.
//
// An attempt concedes only once it is [Lease.Blocked]. If it did so with votes in flight, its token
// could still reach a quorum, and the highest rival would take it for a holder.
//
// The tie-break can end without a winner in these cases:
//
//   - The callers cannot agree on a rank, because they have different nodes, their names only
//     overlap, or an adapter has chosen their tokens.
//   - They see different votes. Either no majority of the nodes grants locks and replies to every
//     caller, or a further node grants locks but replies to only some callers.
//   - The winner gives up before its rivals have withdrawn. That can happen if round trips take more
//     than 40 ms with the default node timeout, if a caller or node stalls for more than 50 ms, or
//     if the TTL is below five node timeouts. A new Locker that has not yet noticed a hung node also
//     keeps its keys for a node timeout.
//
// Exclusion does not depend on any of this: asking again is like an Acquire that arrives late.

// These limit how often an attempt asks again.
const (
	maxRounds       = 12
	maxBackoffs     = 6 // in a row, without meeting a new rival
	outrankedRounds = 3 // if there is a higher rival
)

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
	ID   string // ID is the same for equal tokens, and for all readers.
	Mark Mark
	Rank Rank
}

// Holder returns the position of a rival that has the quorum which its own client needs, or -1.
func (l Lists) Holder(rivals []Rival) int {
	for i, rival := range rivals {
		if l.Won(rival.Mark, nodesWith(rivals, rival.ID)) {
			return i
		}
	}
	return -1
}

func nodesWith(rivals []Rival, id string) Set {
	return nodesOf(rivals, func(r Rival) bool { return r.ID == id })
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
	Rivals  []Rival // There is one rival for each node that has found the keys taken.
	Prompt  Set     // These nodes are worth waiting for, and asking again.
	Stale   bool    // The attempt has waited for a slow node since it heard of some of the rivals.

	round   int // The attempt has asked again this many times.
	backoff int // It has done so this many times since it last met a new rival.
}

// Follow says that t is the outcome of asking again after the last tie.
func (t *Tie) Follow(last Tie) {
	t.round = last.round + 1

	// Beside a node that has become slow, every round would be stale, and nobody would concede.
	t.Stale = t.Stale && !last.Stale

	// A newcomer shows that the node was free meanwhile. A longer delay would only keep the lock idle.
	isNew := func(r Rival) bool { return nodesWith(last.Rivals, r.ID) == 0 }
	if !slices.ContainsFunc(t.Rivals, isNew) {
		t.backoff = last.backoff + 1
	}
}

// Exhausted reports whether the attempt has no rounds left.
func (t *Tie) Exhausted() bool { return t.round == maxRounds || t.backoff == maxBackoffs }

// Hopeful reports whether the attempt asks again, once the prompt nodes have voted. Otherwise it concedes.
func (t *Tie) Hopeful() bool {
	ours := t.Granted | t.Pending&t.Prompt
	lower := t.Prompt & nodesOf(t.Rivals, func(r Rival) bool { return r.Rank == Lower })
	higher := t.Prompt & nodesOf(t.Rivals, func(r Rival) bool { return r.Rank == Higher })

	switch {
	case ours == 0: // Nobody can have conceded to this attempt.
		return false
	case t.Stale && t.Granted != 0: // Any of its rivals may have given up meanwhile.
		return t.Lists.Quorum(ours | lower | higher)
	case t.Lists.Holder(t.Rivals) >= 0:
		return false
	case higher != 0 && t.round >= outrankedRounds:
		// Two attempts can both wait for the key of a lower rival that has died. The higher one needs
		// rounds to spare when the other gives up.
		return false
	}
	return t.Lists.Quorum(ours | lower)
}

// Delay returns how long the attempt waits before it asks again, given the longest round trip to a
// prompt node. For the same rivals the delays double, and add up to about 160 ms and eight round trips.
// That outlasts a rival which first waits for a node that hangs.
func (t *Tie) Delay(roundTrip time.Duration) time.Duration {
	return (2500*time.Microsecond + roundTrip/8) << t.backoff
}
