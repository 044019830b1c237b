package waiting

import "time"

// Kind says what has happened to a waiter.
type Kind int

// The kinds of events.
const (
	Yielded      Kind = iota // the caller knows of rivals before its first attempt
	Taken                    // an attempt has found the lock taken
	JoinSent                 // the join is on its way to the node in the View
	JoinUnsent               // the process has no subscription at that node yet
	Joined                   // the node has replied to a join
	JoinFailed               // the join has failed, but that is no reason to avoid the node
	JoinRefused              // the node has replied to a join with an error, so the waiter avoids it
	Woken                    // a wake-up has arrived
	Resubscribed             // a subscription has begun or ended
	TimedOut                 // the sleep is over
	Admitted                 // readers hold the lock, and those in the queue may enter
)

// Event is the input of [Waiter.Handle].
type Event struct {
	Kind    Kind
	Attempt Attempt // set for Taken
	Place   Place   // set for Joined
	Node    int     // set for Resubscribed
}

// Nodes is a set of nodes, with one bit for each.
type Nodes uint16

// Has reports whether the node is in the set.
func (s Nodes) Has(node int) bool { return s&(1<<node) != 0 }

// Attempt describes an attempt that has found the lock taken.
type Attempt struct {
	Granted, Refused, Failed Nodes

	ByQuorum bool          // a quorum has refused
	Foreign  bool          // the holder uses another library
	Shared   bool          // readers hold the lock
	Barred   bool          // a waiting writer keeps new readers out
	TTL      time.Duration // the time until a quorum is free, or 0 if it is unknown
	Took     time.Duration
}

// Place is a node's reply to a join.
type Place struct {
	Ahead    int           // the number of waiters ahead
	TTL      time.Duration // what is left of the key's TTL, or 0 if the key is free
	WokeHead bool          // the join has woken the head
	Claim    time.Duration // what is left of a claim, or 0 if none is known
	Shared   bool          // readers hold the key
}

// IsTurn reports whether the join has woken the waiter itself.
func (p Place) IsTurn() bool { return p.WokeHead && p.Ahead == 0 }

// View is what the process knows at the time of an event.
type View struct {
	Now           time.Duration
	UntilDeadline time.Duration // very long if the caller has no deadline
	Node          int           // where to queue, leaving out [Waiter.Avoided]
	ClaimTime     time.Duration // see [ClaimTime]
	ClaimedUntil  time.Duration // the end of the claim of the waiter that this process has last woken
	MinSleep      time.Duration // bounds the load of a process that waits for many names
	Contended     bool          // the process has met rivals within [ContendedFor]
	Stray         bool          // the process has held the lock without Node within [StrayFor]
	Overdue       bool          // the process's callers have given up without an attempt for [MaxYield]
	OnlyNode      bool          // there is no other node
	PollOnly      bool          // the node cannot wake this process
}

// Action is what the caller must do next.
type Action int

// The actions.
const (
	Sleep Action = iota // wait for an event, or report TimedOut at Step.Until
	Join                // join the queue, leaving any other, and report JoinSent or JoinUnsent
	Try                 // make an attempt; if it is refused, report the events since, then Taken
)

// Step is the output of [Waiter.Handle].
type Step struct {
	Do    Action
	Until time.Duration // set for Sleep
	Quiet time.Duration // for so long after a Join, a free key must wake nobody
}
