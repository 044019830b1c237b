package admin

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
)

// Forever is the TTL of a key that never ends. No lock of this library has one.
const Forever = scripts.Forever

// State is what the nodes together say about a lock.
type State string

// The states. While somebody acquires or releases a lock, it can look split or lost for a moment: look again.
//
// With [redlock.WithPrevious], a token needs the quorum of the client that has made it: a majority
// of that client's only list, or of each list if the client has both.
const (
	// StateUnknown means that too few nodes replied to know the state, in either list.
	StateUnknown State = "unknown"
	// StateFree means that nobody holds the lock.
	StateFree State = "free"
	// StateHeld means that a quorum of nodes has the same token.
	StateHeld State = "held"
	// StateSplit means that nodes have different tokens, and none has a quorum: contenders took each other's votes.
	StateSplit State = "split"
	// StateLostMajority means that there is one token, on too few nodes. Nodes have
	// forgotten the lock, or a failed attempt is not cleaned up yet. A living holder with a shorter
	// list of nodes looks the same: see [Status.NodesDiffer].
	StateLostMajority State = "lost majority"
	// StateBlocked means that nobody can acquire the lock, because too many nodes have a key without a
	// TTL under its name. Such a key is no lock, and [Admin.Break] never deletes it.
	StateBlocked State = "blocked"
)

// Status is what all nodes reported of a lock.
//
// It contains tokens, with which anyone can release the lock. They are never printed, logged or encoded.
type Status struct {
	Name  string // of the lock
	State State  // what the nodes together say
	// Owner is the label in the token. It is empty if the value may be other data; see [Admin.List].
	Owner string
	// TTL is how long a quorum still has the token, if nobody renews or releases it. It is [Forever]
	// if the lock is blocked, and otherwise 0 unless it is held.
	// A lock that was released within its minimum hold ([redlock.WithMinHold]) counts as held until that is over.
	TTL time.Duration
	// FencingToken is the highest fencing number that a node has drawn, or 0. No holder has had a higher one; the
	// last may have had a lower one, if a node was late. It outlives the lock.
	FencingToken uint64
	// Waiters is how many processes wait in the lock's queue. One that has died counts until
	// its turn comes. Clients of other libraries do not queue.
	//
	// Processes that wait for any of the N permits of a semaphore count for its last permit, NAME/N,
	// while that is held. A sum over locks therefore includes them once.
	Waiters int
	// Quorum is how many nodes are a majority of the list. If there are two lists, it is about the new
	// one, and PreviousQuorum is about the previous one. Otherwise PreviousQuorum is 0.
	Quorum         int
	PreviousQuorum int          `json:",omitempty"`
	Nodes          []NodeStatus // one for each node; those that only the previous list has come last

	// NodesDiffer is nil unless a node has the token of a writer or reader whose list has another
	// number of nodes. That client and those with the Admin's nodes can hold the lock at the same
	// time. State counts the Admin's nodes, so that client may be a holder in any state.
	NodesDiffer *redlock.NodesDiffer `json:",omitempty"`

	// TwoHolders says that each of two lists has a holder of its own: a client with only the previous
	// list runs beside one with only the new list. Owner and the token are those of one of them. If a token does
	// not tell which lists its client has, it must stay for a node timeout, and the call takes that much longer.
	TwoHolders bool `json:",omitempty"`

	// Shared says that the holders are readers ([redlock.WithShared]). They count as one holder, whose
	// Owner is "readers", whose TTL is that of the last of them, and whose token is no reader's.
	Shared bool
	// Readers are sorted by owner. Each node names up to 1,000. ReaderCount also counts the others.
	Readers     []Reader
	ReaderCount int
	// ReadersIncomplete says that Readers may lack some, and that ReaderCount is a lower bound: a node
	// has too many, has lost track of some, or its list could not be read.
	ReadersIncomplete bool

	// Semaphore describes the permits of the name if the lock is free. If the lock is not free and is
	// itself a permit, it describes that semaphore, provided that processes wait for it. It is nil if
	// no held permit was found. Only [Admin.Inspect] sets it.
	Semaphore *Semaphore

	token     secret.Text
	differsAt int           // the node that has shown NodesDiffer
	asked     time.Duration // TTL counts from then, at the earliest
	answered  time.Duration // when all nodes had replied
}

// NodeStatus is what one node reported of a lock.
type NodeStatus struct {
	Addr         string // the node, without secrets
	Held         bool   // the name is not free there
	Owner        string
	TTL          time.Duration
	FencingToken uint64
	Err          error    // why there is no reply, or why the key there cannot be a lock's
	ReaderCount  int      // how many readers the node lists
	List         NodeList `json:",omitempty"` // which of two lists has the node

	token secret.Text
	ours  bool // see [Admin.isOurs]
	gaps  readerGaps
	marks []lease.Mark // those of the readers that the node lists
	// passing says that a second look has found the holder gone.
	passing bool
}

// Token returns the token that a quorum has. In other states, it returns the only token that a node has, or nothing.
// If each of two lists has a holder of its own, the status is about a writer rather than readers,
// and else about the holder on the earlier node.
func (s Status) Token() string { return s.token.Reveal() }

// Token returns the token on the node. It is empty if the name is free there.
func (n NodeStatus) Token() string { return n.token.Reveal() }

// HeldOn returns how many nodes have the status's token.
func (s Status) HeldOn() int { return s.holders()[s.Token()].on.Len() }

// String returns one line.
func (s Status) String() string {
	text := fmt.Sprintf("%q is %v", s.Name, s.State)
	if s.State == StateHeld {
		holder := strconv.Quote(s.Owner)
		if s.ReaderCount > 0 {
			holder = fmt.Sprintf("readers (%d)", s.ReaderCount)
		}
		text += fmt.Sprintf(" by %s on %d of %d nodes, TTL %v", holder, s.HeldOn(), len(s.Nodes), s.TTL)
	}
	if d := s.NodesDiffer; d != nil {
		text += "; " + differenceText(d)
	}
	return text
}

// Inspect returns who holds the lock on name, and for how long, as each node reports it. It changes nothing. It waits
// for every node, up to the node timeout ([redlock.WithNodeTimeout]). A shared lock takes a second round trip.
// So does a free lock or a permit, and a few more if permits are held: see [Semaphore].
//
// If nodes fail, the status says so, and Inspect returns no error. It returns [redlock.ErrConfig] for a name that
// cannot be a lock's, [redlock.ErrClosed] after Close, and the context's error if ctx ended.
func (a *Admin) Inspect(ctx context.Context, name string) (*Status, error) {
	all, err := a.inspect(ctx, "inspect", strings.Clone(name))
	if all == nil {
		return nil, err
	}
	if err := a.inspectSemaphore(ctx, all[0]); err != nil {
		return nil, err
	}
	return all[0], nil
}

// inspect reads some locks on all nodes. With [redlock.ErrNoQuorum], it also returns what the other nodes reported.
func (a *Admin) inspect(ctx context.Context, op string, names ...string) ([]*Status, error) {
	failed := make([]error, len(a.locker.Nodes))
	locks, err := a.readLocks(ctx, failed, op, names...)
	if err != nil {
		return nil, err
	}
	if err := a.identifyHolders(ctx, locks, failed, op, names...); err != nil {
		return nil, err
	}
	if err := a.addPermitWaiters(ctx, locks, failed, op, names...); err != nil {
		return nil, err
	}
	return locks, a.requireQuorum(failed, op, names...)
}

// readLocks reads some locks in one round trip. failed has an error for each node that has failed
// in this operation. readLocks skips those nodes, and adds the ones that fail now.
func (a *Admin) readLocks(ctx context.Context, failed []error, op string, names ...string) ([]*Status, error) {
	asked, lists := a.locker.Clock.Elapsed(), a.locker.Lists
	locks := make([]*Status, len(names))
	calls := make([]*scripts.Call, len(names))
	for i, name := range names {
		key, err := a.locker.Key(name)
		if err != nil {
			return nil, err
		}
		locks[i] = &Status{Name: name, Quorum: lease.Quorum(lists.Current.Len()), Nodes: make([]NodeStatus, len(a.locker.Nodes)), asked: asked}
		if lists.Moving() {
			locks[i].PreviousQuorum = lease.Quorum(lists.Previous.Len())
		}
		calls[i] = scripts.Inspect(key)
	}

	results, err := a.sendToRest(ctx, calls, failed, op, names...)
	if err != nil {
		return nil, err
	}

	for i, s := range locks {
		for node, r := range results[i] {
			var key scripts.Inspected
			if r.Err == nil {
				key, r.Err = scripts.ParseInspect(r.Reply)
			}
			if r.Err != nil && !forbiddenKey.MatchString(r.Err.Error()) {
				failed[node] = r.Err
			}
			if scripts.IsShared(key.Value) {
				key.Value = scripts.SharedMarker // Its suffix differs between nodes.
			}

			// Each waiter queues at every node, so a sum would count it several times.
			s.Waiters = max(s.Waiters, key.Waiters)
			s.FencingToken = max(s.FencingToken, uint64(key.Fence))
			s.Nodes[node] = NodeStatus{
				Addr: a.locker.Nodes[node].Name(), Held: key.Held, TTL: key.TTL,
				FencingToken: uint64(key.Fence), Err: cmp.Or(r.Err, asReply(key.Err)), List: listOf(lists, node), token: secret.New(key.Value),
			}
			if isToken(key.Value) { // What follows the dot in other data may be a secret.
				s.Nodes[node].ours = true
				s.Nodes[node].Owner = secret.Shown(token.Owner(key.Value))
			}
		}

		s.answered = a.locker.Clock.Elapsed()
		s.conclude(lists)
	}
	return locks, nil
}

// isToken reports whether a value is certainly this library's.
func isToken(value string) bool {
	return token.IsOurs(value) || scripts.IsShared(value) || value == scripts.Tombstone
}

// forbiddenKey matches the refusal of one key, which is no failure of the node: SCAN also finds the
// keys of other users.
var forbiddenKey = regexp.MustCompile(`^NOPERM .* to access .*key`)

// asReply lets the error that a script has passed on be classified like the server's own.
func asReply(err error) error {
	if err == nil {
		return nil
	}
	return redis.Error(err.Error())
}
