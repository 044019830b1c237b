package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

const (
	burstSize    = 1000
	unguardedTTL = 2 * time.Second // It is short, so that stray keys end within a history.
)

// A chronicle is a history that plays a [plot], with all that is needed to judge its errors afterwards.
type chronicle struct {
	record
	plot
	cluster *sim.Cluster
	lockers []*redlock.Locker

	// The record's mutex guards these.
	requests   []*request
	winners    map[string]bool // winners has the tokens of the locks that callers have got.
	attempts   []attemptSeen
	keys       []*keyLife
	latestKeys map[keyOnNode]*keyLife
	dials      []exchange // A process has begun to open a connection.
	questions  []exchange // A process has written a script.
	failures   []exchange // A node has answered an attempt with an error.
	refusals   []exchange // A node has refused an attempt, because others have the lock or have reserved it.
	passedOver []exchange // A queue has told a process that others come first.
	guardRuns  []exchange // A node has run the failover guard.
	returns    []exchange // A process has found a node to be well.
}

// A request is one call for a lock.
type request struct {
	process int
	names   []string
	shared  bool
	ending  ending

	wait     span
	err      error
	holdEnd  time.Duration // holdEnd is when Release was called.
	released time.Duration // released is when Release returned.
}

// An attemptSeen is an attempt that the observer of a process has been told of.
type attemptSeen struct {
	span
	by  *request
	err error
}

// An exchange is something that has happened between a process and a node.
type exchange struct {
	at            time.Duration
	process, node int
	keys          []string
}

type keyOnNode struct {
	node int
	key  string
}

// A keyLife is the time for which a lock's key had one value on a node.
type keyLife struct {
	span
	keyOnNode
	value   string
	shownAt map[int]time.Duration // shownAt has, by process, when the node first showed it the key.
}

type requestKey struct{}

// playPlot must be called inside a bubble. The times of the history count from the first possible call.
func playPlot(seed uint64) *chronicle {
	h := &chronicle{record: newRecord(seed), plot: drawPlot(seed)}
	h.winners, h.latestKeys = make(map[string]bool), make(map[keyOnNode]*keyLife)
	h.origin = h.origin.Add(time.Minute)
	h.setUp()

	var all sync.WaitGroup
	all.Go(func() {
		for _, s := range h.spells {
			h.sleepUntil(s.from)
			mend := h.cast(s)
			h.sleepUntil(s.to)
			mend()
		}
	})
	h.sendRequests(&all)
	all.Wait()

	for _, l := range h.lockers {
		_ = l.Close()
	}
	time.Sleep(time.Minute) // Packets are still on their way.
	return h
}

func (h *chronicle) now() time.Duration          { return time.Since(h.origin) }
func (h *chronicle) sleepUntil(at time.Duration) { time.Sleep(at - h.now()) }

// setUp returns when the first pause is over, and the processes know their round trips.
func (h *chronicle) setUp() {
	h.cluster = sim.NewCluster(h.current+h.previous, h.seed)
	h.cluster.SetSteady()
	for node := range h.cluster.Len() {
		h.setTrip(node, h.healthyTrip(node))
		h.watch(h.cluster.Node(node))
	}
	for process := range h.processes {
		h.lockers = append(h.lockers, h.connect(process))
	}

	if h.guarded {
		h.sleepUntil(-h.pause() - 10*time.Second)
		_, _ = h.lockers[0].TryAcquire(context.Background(), "first use") // That begins the first pause of the failover guard.
	}

	h.sleepUntil(-3 * time.Second)
	var warming sync.WaitGroup
	for process, l := range h.lockers {
		warming.Go(func() {
			for range 5 {
				if err := l.Do(context.Background(), fmt.Sprint("other ", process), noWork); err != nil {
					panic(err)
				}
			}
		})
	}
	warming.Wait()
}

// connect gives a guarded Locker no option that changes what it does.
func (h *chronicle) connect(process int) *redlock.Locker {
	c := chronicler{h, process}
	open := func(addrs []string, options ...redlock.Option) *redlock.Locker {
		if !h.guarded {
			options = append(options, redlock.WithoutGuard(), redlock.WithTTL(unguardedTTL))
		}
		l, err := redlock.New(addrs, append(options, redlock.WithDialer(c.dial), silent)...)
		if err != nil {
			panic(err)
		}
		return l
	}

	addrs, options := h.cluster.Addrs(), []redlock.Option{redlock.WithObserver(c)}
	if h.previous > 0 {
		previous := open(addrs[h.current:])
		_ = previous.Close()
		options = append(options, redlock.WithPrevious(previous))
	}
	return open(addrs[:h.current], options...)
}

func (h *chronicle) setTrip(node int, trip time.Duration) {
	for process := range h.processes {
		h.cluster.Node(node).SetDistance(process, trip-nearby)
	}
}

// cast begins a spell, and returns what ends it.
func (h *chronicle) cast(s spell) (mend func()) {
	each := func(do func(*sim.Node)) {
		for _, node := range s.nodes {
			do(h.cluster.Node(node))
		}
	}

	var f fault
	switch s.state {
	case stateSlow:
		setTrips := func(least time.Duration) {
			for _, node := range s.nodes {
				h.setTrip(node, max(least, h.healthyTrip(node)))
			}
		}
		setTrips(s.trip)
		return func() { setTrips(0) }
	case stateHung:
		f = hang
	case stateDown:
		f = crash
	case stateWiped:
		f = wipe
	case stateFull:
		f = refusalOfWrites(sim.NoGrowth)
	case stateReadOnly:
		f = refusalOfWrites(sim.NoWrites)
	case stateFailsAttempts:
		f = refusalOfWrites(sim.NoAttempts)
	case statePaused:
		panic("only a guard begins a pause")
	}
	each(f.begin)
	return func() { each(f.end) }
}

func refusalOfWrites(w sim.Writes) fault {
	set := func(w sim.Writes) func(*sim.Node) {
		return func(n *sim.Node) { n.Store(func(s *sim.Store) { s.SetWrites(w) }) }
	}
	return fault{begin: set(w), end: set(sim.AllWrites)}
}

// sendRequests starts callers at random times, whatever becomes of the earlier ones.
func (h *chronicle) sendRequests(callers *sync.WaitGroup) {
	r := rand.New(rand.NewPCG(h.seed, 1))
	start := func(names ...string) {
		q := &request{process: r.IntN(h.processes), names: names, ending: pick(r, h.endings)}
		q.shared = h.demand == forReadersAndWriters && r.IntN(3) > 0
		limit, hold := pick(r, h.limits), time.Duration(float64(h.hold)*(0.75+r.Float64()/2))
		callers.Go(func() { h.perform(q, limit, hold) })
	}

	for _, busy := range h.busy {
		h.sleepUntil(busy.from)
		if h.demand == forFreeNames {
			for i := range burstSize {
				start(fmt.Sprint("free ", i))
			}
		}

		for h.now() < busy.to {
			if h.demand == forSeveralNames {
				start(pick(r, [][]string{{"a", "b"}, {"a", "b"}, {"b", "c"}, {"a"}})...)
			} else {
				start("a")
			}
			time.Sleep(time.Duration(r.ExpFloat64() * float64(h.gap)))
		}
	}
}

func (h *chronicle) perform(q *request, limit, hold time.Duration) {
	q.wait.from = h.now()
	k, err := h.acquire(q, limit)
	q.wait.to, q.err = h.now(), err

	if err == nil {
		time.Sleep(hold)
		q.holdEnd = h.now()
		_ = k.Release(context.Background()) // It fails in an outage.
		q.released = h.now()
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests = append(h.requests, q)
	if err == nil {
		h.winners[k.Token()] = true
	}
}

func (h *chronicle) acquire(q *request, limit time.Duration) (*redlock.Lock, error) {
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), requestKey{}, q))
	defer cancel()

	options := []redlock.LockOption{redlock.WithShared(q.shared), redlock.WithFencing(h.demand == forFencedLock)}
	switch q.ending {
	case atMaxWait:
		options = append(options, redlock.WithMaxWait(limit))
	case atDeadline, afterOneAttemptOrAtDeadline:
		limited, stop := context.WithTimeout(ctx, limit)
		defer stop()
		ctx = limited
	case atCancellation:
		defer time.AfterFunc(limit, cancel).Stop()
	case afterOneAttempt:
	}

	switch l := h.lockers[q.process]; {
	case h.demand == forPermit && q.ending.isSingle():
		return semaphore.TryAcquire(ctx, l, q.names[0], h.permits, options...)
	case h.demand == forPermit:
		return semaphore.Acquire(ctx, l, q.names[0], h.permits, options...)
	case q.ending.isSingle():
		return l.TryAcquireAll(ctx, q.names, options...)
	default:
		return l.AcquireAll(ctx, q.names, options...)
	}
}

// A chronicler is the dialer and the observer of one process.
type chronicler struct {
	*chronicle
	process int
}

func (c chronicler) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c.mu.Lock()
	c.dials = append(c.dials, exchange{at: c.now(), process: c.process, node: slices.Index(c.cluster.Addrs(), addr)})
	c.mu.Unlock()
	return c.cluster.Dialer(c.process)(ctx, network, addr)
}

func (c chronicler) Observe(ctx context.Context, e redlock.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.now()
	switch e := e.(type) {
	case redlock.Attempted:
		if q, ok := ctx.Value(requestKey{}).(*request); ok {
			c.attempts = append(c.attempts, attemptSeen{span{now - e.Took, now}, q, e.Err})
		}
	case redlock.NodeChanged:
		for node, addr := range c.cluster.Addrs() {
			if e.Kind == pool.Connected && strings.HasPrefix(e.Node, addr) { // A node of the previous list has a suffix.
				c.returns = append(c.returns, exchange{at: now, process: c.process, node: node})
			}
		}
	}
}

// watch records what a node is asked, what it replies, and which keys it has.
func (h *chronicle) watch(n *sim.Node) {
	var store *sim.Store // The hooks may use it, because the node is locked while they run.
	n.Store(func(s *sim.Store) { store = s })

	n.Written = func(node, process int, _ *scripts.Script, _, _ []string) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.questions = append(h.questions, exchange{at: h.now(), process: process, node: node})
	}
	n.Scripts = func(node, process int, script *scripts.Script, keys, _ []string, reply any) {
		h.mu.Lock()
		defer h.mu.Unlock()
		x := exchange{at: h.now(), process: process, node: node}
		for _, key := range keys {
			if !isSideKey(key) {
				x.keys = append(x.keys, key)
			}
		}
		h.noteReplyLocked(x, script, reply)
		h.noteKeysLocked(x, store, showsKeys(script, reply))
	}
}

// showsKeys reports whether a reply tells a process which of the script's keys are held.
func showsKeys(script *scripts.Script, reply any) bool {
	_, isArray := reply.([]any)
	return isArray && (script.CanSetKeys() || script.Name == "queue" || script.Name == "survey")
}

func (h *chronicle) noteReplyLocked(x exchange, script *scripts.Script, reply any) {
	if script.Name == "guard" || script.Name == "guard_share" {
		h.guardRuns = append(h.guardRuns, x)
	}

	switch reply := reply.(type) {
	case redis.Error:
		if script.CanSetKeys() {
			h.failures = append(h.failures, x)
		}
	case []any:
		if script.CanSetKeys() && len(x.keys) > 0 {
			h.refusals = append(h.refusals, x)
		}

		isBehind := (script.Name == "queue" || script.Name == "permits") && reply[0] != int64(0)
		isClaimed := script.Name == "permits" && reply[1].(int64) > 0
		if isBehind || isClaimed {
			h.passedOver = append(h.passedOver, x)
		}
	}
}

func (h *chronicle) noteKeysLocked(x exchange, store *sim.Store, shown bool) {
	for _, key := range x.keys {
		where := keyOnNode{x.node, key}
		value, ttl, exists := store.Get(key)

		life := h.latestKeys[where]
		if life != nil && (!exists || value != life.value || life.to < x.at) {
			life.to = min(life.to, x.at)
			life = nil
		}
		if life == nil && exists {
			life = &keyLife{from: x.at, keyOnNode: where, value: value, shownAt: make(map[int]time.Duration)}
			h.keys = append(h.keys, life)
		}
		h.latestKeys[where] = life
		if !exists {
			continue
		}

		life.to = x.at + ttl
		if _, before := life.shownAt[x.process]; shown && !before {
			life.shownAt[x.process] = x.at
		}
	}
}

// pauseOf returns the pause that an error claims, or 0.
func pauseOf(err error) time.Duration {
	missed, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok {
		return 0
	}
	return missed.Pause
}
