package redlockprom

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/redquorum/go-redlock/adapters/internal/compat"
	"github.com/redquorum/go-redlock/internal/fault"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// disabledFor is for how long a node counts as unable to grant after it has replied to an attempt with an error. A
// later vote can end that sooner, but the vote of the slowest node often comes too late to count.
const disabledFor = 5 * time.Minute

// nodes has the nodes that events have named so far.
type nodes struct {
	vectors                           *vectors
	began                             time.Time
	up, quarantined, configured, left *prometheus.Desc

	seen sync.Map     // *node by name
	size atomic.Int32 // how many there are; 0: not known yet
}

// node is what is known of a node.
type node struct {
	votes    [redlock.VoteUnknown + 1]prometheus.Counter
	errors   map[fault.Kind]prometheus.Counter
	cleanups [2]prometheus.Counter // deleted, expired

	state    atomic.Uint32
	grants   atomic.Int64 // when the quarantine ends, by nodes.now
	disabled atomic.Int64 // until when its last error counts, likewise; 0: not
	// unwritten has the names of the lock for which this error refused a write, and is otherwise nil.
	// Such a server still shows holders, so only a holder of that lock proves that it writes again.
	unwritten atomic.Pointer[[]string]
}

// The states of a node.
const (
	stateUnknown = iota
	stateUp
	stateDown
)

func (n *nodes) init(own prometheus.Labels, v *vectors) {
	n.vectors, n.began = v, time.Now()
	n.up = prometheus.NewDesc("redlock_node_up", "0 if calls to the node fail at once.", []string{"node"}, own)
	n.quarantined = prometheus.NewDesc("redlock_node_quarantined", "1 if the guard keeps the node from granting locks.", []string{"node"}, own)
	n.configured = prometheus.NewDesc("redlock_nodes", "Nodes that the Locker is configured with.", nil, own)
	n.left = prometheus.NewDesc("redlock_quorum_margin", "How many more nodes can fail before no lock can be acquired.", nil, own)
}

// now is the time since the beginning.
func (n *nodes) now() time.Duration { return time.Since(n.began) }

func (n *nodes) get(name string) *node {
	name = text(name)
	found, ok := n.seen.Load(name)
	if !ok { // if two make a node, its series are the same
		found, _ = n.seen.LoadOrStore(name, n.vectors.node(name))
	}
	return found.(*node)
}

// node makes the time series of a node, all of them with 0.
func (v *vectors) node(name string) *node {
	n := &node{cleanups: [2]prometheus.Counter{
		v.cleanups.WithLabelValues(name, "deleted"), v.cleanups.WithLabelValues(name, "expired"),
	}}
	for i := range n.votes {
		n.votes[i] = v.votes.WithLabelValues(name, redlock.Vote(i).String())
	}

	n.errors = make(map[fault.Kind]prometheus.Counter)
	for _, kind := range fault.Kinds() {
		n.errors[kind] = v.errors.WithLabelValues(name, string(kind))
	}
	return n
}

// attempted counts the votes of an attempt to acquire.
func (n *nodes) attempted(names []string, votes []redlock.NodeError) {
	n.voted(votes)
	for i := range votes {
		n.get(votes[i].Addr).tested(names, &votes[i], n.now())
	}
}

// failedLate counts the cause of a vote that had not failed yet when its attempt ended.
//
// An attempt ends as soon as enough nodes have replied, so a slower node's error arrives only
// through [Collector.Track].
func (n *nodes) failedLate(name string, err error) {
	node := n.get(name)
	node.errors[fault.Of(err).Kind].Inc()
	node.tested(nil, &redlock.NodeError{Vote: redlock.VoteFailed, Err: err}, n.now())
}

// voted counts votes. Each event about votes has one of every node.
func (n *nodes) voted(votes []redlock.NodeError) {
	n.size.Store(int32(len(votes)))
	for i := range votes {
		v, node := &votes[i], n.get(votes[i].Addr)
		vote := v.Vote
		if int(vote) >= len(node.votes) { // The library may be newer than this adapter.
			vote = redlock.VoteUnknown
		}
		node.votes[vote].Inc()
		if v.Vote == redlock.VoteFailed || v.Vote == redlock.VoteUnknown {
			node.errors[fault.Of(v.Err).Kind].Inc()
		}
	}
}

// tested learns from a vote in an attempt whether the node can grant. Votes in
// renewals and releases do not tell: those work under OOM, for example. A reply that the lock is
// held usually counts as proof of recovery, as a grant does; see node.unwritten for the exception.
func (n *node) tested(names []string, v *redlock.NodeError, at time.Duration) {
	switch v.Vote {
	case redlock.VoteGranted:
		n.disabled.Store(0)
	case redlock.VoteRefused:
		if unwritten := n.unwritten.Load(); unwritten == nil || slices.Equal(*unwritten, names) {
			n.disabled.Store(0)
		}
	case redlock.VoteFailed:
		if cause := fault.Of(v.Err); cause.Obstacle {
			n.disable(names, cause, at)
		}
	case redlock.VotePending, redlock.VoteUnknown:
	}
}

func (n *node) disable(names []string, cause fault.Fault, at time.Duration) {
	var unwritten *[]string
	if cause.RefusesWrites {
		unwritten = &names
	}
	n.unwritten.Store(unwritten)
	n.disabled.Store(int64(at + disabledFor))
}

func (n *node) cleanedUp(deleted bool) {
	if deleted {
		n.cleanups[0].Inc()
	} else {
		n.cleanups[1].Inc()
	}
}

func (n *node) setUp(up bool) {
	if up {
		n.state.Store(stateUp)
		n.disabled.Store(0) // it may have refused connections, as while it reads its data
	} else {
		n.state.Store(stateDown)
	}
}

func (n *node) quarantine(end time.Duration) { n.grants.Store(int64(end)) }

func (n *node) isQuarantined(at time.Duration) bool { return time.Duration(n.grants.Load()) > at }

// able reports whether the node can grant, as far as is known.
func (n *node) able(at time.Duration) bool {
	return n.state.Load() != stateDown && !n.isQuarantined(at) && time.Duration(n.disabled.Load()) <= at
}

func (n *nodes) describe(ch chan<- *prometheus.Desc) {
	ch <- n.up
	ch <- n.quarantined
	ch <- n.configured
	ch <- n.left
}

// collect sends the figures of the nodes. If the Locker is not tracked, it is nil, and all nodes
// count as one list.
func (n *nodes) collect(ch chan<- prometheus.Metric, tracked *redlock.Locker) {
	gauge := func(desc *prometheus.Desc, value int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), labels...)
	}

	at, able := n.now(), make(map[string]bool)
	for key, value := range n.seen.Range {
		name, node := key.(string), value.(*node)
		if state := node.state.Load(); state != stateUnknown {
			gauge(n.up, oneIf(state == stateUp), name)
		}
		gauge(n.quarantined, oneIf(node.isQuarantined(at)), name)
		if node.able(at) {
			able[name] = true
		}
	}

	size := int(n.size.Load())
	if size == 0 {
		return
	}
	margin := len(able) - (size/2 + 1)
	if tracked != nil {
		margin, size = compat.Margin(tracked, func(s pool.Stat) bool { return able[text(s.Addr)] })
	}
	gauge(n.configured, size)
	gauge(n.left, margin)
}

func oneIf(yes bool) int {
	if yes {
		return 1
	}
	return 0
}
