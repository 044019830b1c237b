package redlock

import (
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
)

// The outcomes that callers branch on, with errors.Is.
var (
	// ErrTaken means that others hold the lock, have too many of its votes, or are ahead in the queue.
	ErrTaken = errors.New("redlock: others hold the lock")
	// ErrNoQuorum means that too few nodes replied in time. Others may hold the lock or not.
	ErrNoQuorum = errors.New("redlock: no quorum of nodes")
	// ErrLost means that a lock has ended before its release: it expired, its keys were deleted or taken, or it was held
	// for [WithMaxHold].
	ErrLost = errors.New("redlock: lock lost")
	// ErrReleased is why a lock has ended after [Lock.Release].
	ErrReleased = errors.New("redlock: lock released")
	// ErrClosed means that the [Locker] is closed. It is also why locks ended that were held then.
	ErrClosed = errors.New("redlock: locker closed")
	// ErrConfig means that an option, a name or the node list makes no sense. Nothing was sent.
	ErrConfig = config.ErrConfig
)

// NodeError is what one node contributed to an operation.
type NodeError struct {
	Op   string        // "acquire", "confirm", "renew", "release", "inspect", "list", "watch", "check", "break" or "publish"
	Addr string        // the node, without secrets
	Vote Vote          // how it voted, where nodes vote
	Took time.Duration // from the beginning of the operation to its vote; 0 if pending
	// Err is what the node answered, or why it did not. It is nil if the node
	// did what it was asked to: the others made the operation fail.
	Err error
}

func (e *NodeError) Unwrap() error { return e.Err }

// QuorumError says why an operation on a quorum of nodes failed. It unwraps to one of the outcomes above, to every
// node's cause, and, if the caller's context ended the operation, to that context's error and cause.
type QuorumError struct {
	Op    string   // as in [NodeError]
	Names []string // of the lock; the pattern of a listing
	Held  []string // the names that others hold, as far as nodes have said

	// Of a lock that others hold: the label of the holder that this process has seen last
	// ([WithOwner]), and what is left of the TTL: [math.MaxInt64] if it never ends. The holder may renew or
	// release it earlier. Both are zero if unknown, and the label also if the holder uses another library.
	Owner string
	TTL   time.Duration

	// Readers says that a node refused because readers hold the lock ([WithShared]). WriterWaits says
	// that one refused a reader because a writer is waiting.
	Readers, WriterWaits bool

	// Pause is for how much longer [WithFailoverGuard] or [WithRestartGuard] kept a quorum from granting
	// locks at the time of the attempt. It is 0 if no guard was what prevented a quorum.
	Pause time.Duration

	// Waited is how long the call took, if it was to acquire or resume a lock.
	Waited time.Duration

	// The votes. Failed counts the nodes that failed and those whose outcome is
	// unknown; the rest had not answered when the outcome was certain.
	Quorum, Granted, Refused, Failed int
	Nodes                            []NodeError // one for each node, perhaps from the attempt of another caller; may be empty

	Outcome error  // one of the sentinels above, usually of the last complete attempt; nil if nothing is known
	Detail  string // more of it, for people; may be empty
	Ended   error  // why the caller's context ended, if that ended the operation

	maxWaitOver bool // Ended is the deadline of [WithMaxWait], and not that of the caller's context
}

// Unwrap returns the outcome, the context's error and cause, and the node errors.
func (e *QuorumError) Unwrap() []error {
	var errs []error
	if e.Outcome != nil {
		errs = append(errs, e.Outcome)
	}
	if e.Ended != nil {
		errs = append(errs, e.Ended)
	}
	for i := range e.Nodes {
		if e.Nodes[i].Err != nil {
			errs = append(errs, &e.Nodes[i])
		}
	}
	return errs
}

// Why a node did not grant, if it sent no error.
var (
	errHeld      = errors.New("key is held by others")
	errMissing   = errors.New("key is gone")
	errPassed    = errors.New("key is gone, or its counter is past the number")
	errOther     = errors.New("key holds another token")
	errDuplicate = errors.New("address leads to the server of another node")
	errPending   = errors.New("no reply yet when the outcome was certain")
)

// lossError says why a lock ended before it was released.
type lossError struct {
	names   []string
	kind    LossReason
	cause   *QuorumError // the renewal that failed, or found out; nil if there was none
	held    time.Duration
	maxHold time.Duration
}

func (e *lossError) Unwrap() []error {
	if e.cause == nil {
		return []error{ErrLost}
	}
	return []error{ErrLost, e.cause}
}
