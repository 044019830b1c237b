package redlock

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/door"
	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// maxNames is how many names one lock may have.
const maxNames = 128

// Locker holds locks on a fixed set of nodes. It is safe for concurrent use, and meant to be made once and shared.
type Locker struct {
	config
	pools     []*pool.Pool
	cleanup   cleanup
	lines     lines
	queues    queues
	pacer     pacer
	competing chan struct{} // has a value for each attempt under way of a caller who waits
	watched   sync.Map      // the locks that have a timer
	panicked  sync.Once     // the observer has

	jobs    *gate         // calls of Do; Shutdown closes it
	calls   *gate         // what Close ends at once: all but Release and the work in Do
	reports *gate         // calls of the observer and the logger, until Close returns
	closed  chan struct{} // closed when the first Close returns
}

// New returns a Locker on the nodes at addrs: an odd number of independent Redis masters, each "host:port" or a
// redis://, rediss:// (TLS) or unix:// URL (see [pool.ParseAddress]). 3 or 5 nodes survive the loss of 1 or 2.
// An element may be a list, such as the text of an environment variable (see [pool.SplitAddresses]).
//
// Clients with different lists do not exclude each other. To add or replace a node,
// follow https://github.com/redquorum/go-redlock/blob/main/docs/migrating-nodes.md.
//
// New does not connect, so all nodes may be down. It returns ErrConfig if an option or an
// address makes no sense. If two addresses lead to one server, it has one vote, unless
// INFO is denied. Call [Locker.Shutdown] or [Locker.Close] when done.
func New(addrs []string, opts ...Option) (*Locker, error) {
	l := &Locker{config: defaults(), pacer: newPacer(), competing: make(chan struct{}, maxCompeting)}
	l.jobs, l.calls, l.reports, l.closed = newGate(), newGate(), newGate(), make(chan struct{})
	l.lines.byKey = make(map[lineKey]*line)
	l.cleanup.leftovers = make(map[place]*leftover)
	l.queues = queues{
		locker: l, waiters: map[string]*waiter{}, mute: scripts.Mute + strconv.FormatUint(rand.Uint64(), 36),
		contended: map[string]time.Duration{}, looks: map[string]*time.Timer{}, passed: map[string]time.Duration{},
	}
	for i, o := range opts {
		if o == nil {
			return nil, refuse("option %d is nil", i+1)
		}
		o.apply(&l.config)
	}
	if err := l.validate(); err != nil {
		return nil, err
	}
	if l.clients == nil { // Otherwise addrs has one name for each client.
		var err error
		if addrs, err = pool.SplitAddresses(addrs...); err != nil {
			return nil, refuse("%v", err)
		}
	}
	for i, addr := range addrs {
		p, err := l.newPool(i, addr)
		if err != nil {
			return nil, refuse("node %d: %v", i+1, err)
		}
		l.pools = append(l.pools, p)
	}
	if err := l.checkNodes(); err != nil {
		return nil, err
	}
	return l, nil
}

// newPool returns the pool of a node, which has no connection yet.
func (l *Locker) newPool(node int, addr string) (*pool.Pool, error) {
	c := l.node
	c.Address, c.Clock, c.Logger = addr, l.clock, l.logger
	if l.clients != nil {
		of := l.clients[node]
		c.Redigo, c.Dial, c.TLS, c.Credentials = of.Redigo, of.Dial, of.TLS, of.Credentials
		c.Moved, c.MaxLifetime = of.Moved, of.MaxLifetime
	}
	if len(l.observers) > 0 {
		c.Monitor = func(change pool.Change) {
			l.notify(context.Background(), NodeChanged{l.pools[node].Name(), change})
		}
	}
	return pool.New(c)
}

// NewWithPools returns a Locker on the nodes that redigo pools lead to, one pool each. It has connections of its own,
// and opens them with the Dial or DialContext of the pool; see [pool.Config]. The redigo pools stay yours to close.
//
// Dial with [redis.DialKeepAlive] of 15 seconds: a router may drop idle connections within redigo's five minutes.
func NewWithPools(pools []*redis.Pool, opts ...Option) (*Locker, error) {
	names, clients := make([]string, len(pools)), make([]pool.Config, len(pools))
	for i, p := range pools {
		names[i] = fmt.Sprintf("redigo pool %d", i+1)
		if p == nil {
			return nil, refuse("node %d: nil pool", i+1)
		}
		clients[i].Redigo = p
	}
	return New(names, append(slices.Clone(opts), option(func(c *config) { c.clients = clients }))...)
}

// checkNodes refuses a set of nodes on which majorities would mean nothing.
func (l *Locker) checkNodes() error {
	n := len(l.pools)
	switch {
	case n == 0:
		return refuse("no nodes")
	case n%2 == 0 && !l.anyNumber:
		return refuse("%d nodes: an even number survives no more failures than one node less; want an odd number", n)
	case n > lease.MaxNodes:
		return refuse("%d nodes: more than %d", n, lease.MaxNodes)
	}
	seen := make(map[string]int, n)
	for i, p := range l.pools {
		if first, twice := seen[p.Endpoint()]; twice {
			return refuse("nodes %d and %d are the same: %s", first+1, i+1, p.Name())
		}
		seen[p.Endpoint()] = i
	}
	return nil
}

// Format prints the nodes, whatever the verb: fmt must not read what changes.
func (l *Locker) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "locker on %v", l.pools) }

// Nodes returns a snapshot of each node. It sends nothing. [pool.Idle]: not used yet; [pool.Suspect]: it fails.
func (l *Locker) Nodes() []pool.Stat {
	all := make([]pool.Stat, len(l.pools))
	for i, p := range l.pools {
		all[i] = p.Stat()
	}
	return all
}

// Acquire gets the lock on name, waiting while others hold it until ctx ends, or
// for [WithMaxWait]. A ctx that ends later does not end the lock.
//
// Unless you renew the lock or use [WithAutoRenew], it ends before its TTL is over: after 8.4 s of 10 s. [Locker.Do] renews it.
//
// It returns
//   - ErrNoQuorum when too few nodes replied for longer than [WithOutageTolerance], or at
//     once if their failures are permanent
//   - ErrTaken or ErrNoQuorum after the only attempt, with WithMaxWait(0), or after [WithMaxAttempts]
//   - the context's error and cause when ctx ended, or context.DeadlineExceeded after WithMaxWait. The error is also the
//     outcome of the last attempt: usually ErrTaken, and ErrNoQuorum if the deadline passed while the nodes hung
//   - ErrTaken at once if ctx is the context of this Locker's lock on name (see [Lock.Context]). With
//     WithMaxWait, the error is also context.DeadlineExceeded, as if the caller had waited
//   - ErrConfig if the name or an option makes no sense, and ErrClosed after Close.
func (l *Locker) Acquire(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	return l.lock(ctx, []string{name}, opts, true)
}

// TryAcquire makes exactly one attempt. It returns ErrTaken when others hold the lock and ErrNoQuorum when too few nodes
// replied. If others have waited for the lock within the last second, it first lets them pass, for a few round trips. As
// with Acquire, the lock ends before its TTL is over unless you renew it.
//
// Contenders that try in the same moment can split the votes. Then each of them gets ErrTaken. Where one must get the
// lock, as for a job that starts on many replicas at once, use Acquire or Do with [WithMaxWait].
func (l *Locker) TryAcquire(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	return l.lock(ctx, []string{name}, opts, false)
}

// AcquireAll gets the locks on all names at once, as one [Lock], or none of them, waiting as [Locker.Acquire] does.
// Order and duplicates do not matter, and two callers with overlapping names cannot deadlock: nobody holds some names
// while waiting for others. It waits until all of them are free at the same moment. At most 128 names.
//
// As with Acquire, the lock ends before its TTL is over unless you renew it.
func (l *Locker) AcquireAll(ctx context.Context, names []string, opts ...LockOption) (*Lock, error) {
	return l.lock(ctx, slices.Clone(names), opts, true)
}

// TryAcquireAll is AcquireAll with exactly one attempt. The error's Held tells which of the names others hold.
func (l *Locker) TryAcquireAll(ctx context.Context, names []string, opts ...LockOption) (*Lock, error) {
	return l.lock(ctx, slices.Clone(names), opts, false)
}

// target is what a caller wants to lock, and how.
type target struct {
	names []string // sorted, each once
	keys  []string
	*lockConfig
	caller context.Context // for the observer only: it does not end with the lock
	asked  time.Duration   // when the method was called
}

func (l *Locker) lock(ctx context.Context, names []string, opts []LockOption, wait bool) (*Lock, error) {
	t, err := l.begin(ctx, "acquire", names, opts)
	if err != nil {
		return nil, err
	}
	defer l.calls.Done()
	acquire := l.attemptOnce
	if wait && t.maxWait > 0 {
		if err := l.selfWait(ctx, t); err != nil {
			return l.handOut(nil, t, err)
		}
		acquire = l.retry
		if t.maxWait < unlimited {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, t.maxWait)
			defer cancel()
		}
	}
	k, err := acquire(ctx, t)
	return l.handOut(k, t, err)
}

// begin begins a method, unless there is a reason to send nothing. Without an error, calls.Done ends the method.
func (l *Locker) begin(ctx context.Context, op string, names []string, opts []LockOption) (*target, error) {
	ended := door.Ended(ctx) // first: it panics if ctx is nil
	if !l.calls.enter() {
		return nil, ErrClosed
	}
	t, err := l.target(ctx, names, opts)
	if err == nil && ended != nil {
		err = l.nothingSent(op, t.names, ended)
	}
	if err != nil {
		l.calls.Done()
		return nil, err
	}
	return t, nil
}

// nothingSent is the error of an operation that ended before it began.
func (l *Locker) nothingSent(op string, names []string, ended error) *QuorumError {
	return &QuorumError{Op: op, Names: slices.Clone(names), Quorum: lease.Quorum(len(l.pools)), Ended: ended}
}

func (l *Locker) target(ctx context.Context, names []string, opts []LockOption) (*target, error) {
	t := &target{lockConfig: &l.lockConfig, caller: ctx, asked: l.clock.Elapsed()}
	if len(opts) > 0 {
		own := l.lockConfig
		for i, o := range opts {
			if o == nil {
				return nil, refuse("option %d is nil", i+1)
			}
			o.applyLock(&own)
		}
		if err := own.validate(); err != nil {
			return nil, err
		}
		t.lockConfig = &own
	}
	// Asked for each lock, because a Locker that only looks at locks never uses its defaults.
	if guard, least := l.node.RestartGuard, max(t.ttl, t.minHold); guard != 0 && guard < least {
		return nil, refuse("WithRestartGuard(%v): shorter than WithTTL or WithMinHold of a lock, %v", guard, least)
	}
	slices.Sort(names) // for Compact, and for callers in one line (see lineKey)
	t.names = slices.Compact(names)
	if n := len(t.names); n == 0 || n > maxNames {
		return nil, refuse("%d names: want 1 to %d", n, maxNames)
	}
	t.keys = t.names
	if l.keyPrefix != "" {
		t.keys = make([]string, len(t.names))
	}
	for i, name := range t.names {
		key, err := l.key(name)
		if err != nil {
			return nil, err
		}
		t.keys[i] = key
	}
	return t, nil
}

func (l *Locker) key(name string) (string, error) {
	key := l.keyPrefix + name
	switch {
	case name == "":
		return "", refuse("empty name")
	case len(key) > scripts.MaxKey:
		return "", refuse("name %.20q…: its key is longer than %d bytes", name, scripts.MaxKey)
	case strings.HasPrefix(key, scripts.Reserved):
		return "", refuse("name %q: keys that begin with %q are reserved", name, scripts.Reserved)
	}
	return key, nil
}

func (l *Locker) isClosed() bool { return l.calls.closing.Err() != nil }

// Close ends the Locker, and every lock that it holds: their contexts and Done channels end, and their Err is ErrClosed.
// If nobody has asked a lock before its deadline, its Err may be ErrLost. Methods that wait return ErrClosed.
//
// The work under a lock may need a moment to stop, so Close does not delete the keys itself. It waits until every
// [Locker.Do] has released its lock, and all releases and failed attempts are cleaned up. It gives up
// when no node has made progress for two node timeouts.
// Keys that are left then end with their TTL. Close is idempotent. [Locker.Shutdown] gives the work more time.
func (l *Locker) Close() error {
	if !l.calls.close() {
		<-l.closed // not a sync.Once: waiting for one stops the clock of testing/synctest
		return nil
	}
	defer close(l.closed)
	for k := range l.watched.Range {
		_ = k.(*Lock).Err() // it sees that the Locker is closed
	}
	l.calls.Wait()
	l.cleanup.close(2 * l.node.Timeout)
	l.reports.close()
	l.reports.Wait()
	var pools sync.WaitGroup
	for _, p := range l.pools {
		pools.Go(func() { _ = p.Close() }) // it may wait for a Dial of the caller's; it returns no error
	}
	pools.Wait()
	return nil
}
