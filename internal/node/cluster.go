package node

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/gate"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
)

// maxMembers bounds the pools that a cluster can make us open. Redis advises no more servers either.
const maxMembers = 1000

// cluster is the node of an address that may belong to a Redis Cluster. Only a connection can tell,
// so every plain address begins as one. Until its server shows a cluster, all keys stay with the seed.
type cluster struct {
	seed     *pool.Pool // of the address that was given
	spares   []string   // further endpoints that were given
	clock    clock.Clock
	patience time.Duration // the node timeout
	claims   *Claims
	health   health
	work     *gate.Gate // refreshes and retries; Close ends them

	active atomic.Bool // the address is known to belong to a cluster

	mu      sync.Mutex            // guards what follows; taken with that of a route held
	members map[string]*pool.Pool // by endpoint; nil after Close
	owners  []*pool.Pool          // by slot; an unknown owner is nil
	masters []*pool.Pool          // the owners in the latest map, each once
	known   []string              // the endpoints of all servers in the latest map
	sole    string                // the only master that was ever seen, for which the seed stands in
	mapped  bool                  // a map or a redirect has been seen
	twin    error                 // set if another node is the same cluster
	refresh refresh
}

func newCluster(c pool.Config, spares []string, claims *Claims) (Node, error) {
	n := &cluster{spares: spares, clock: c.Clock, patience: c.Timeout, claims: claims, work: gate.New()}
	n.health.report = c.Monitor
	c.Monitor = func(change pool.Change) { n.changed(n.seed, change) }
	var err error
	if n.seed, err = pool.New(c); err != nil {
		return nil, err
	}
	n.members = map[string]*pool.Pool{n.seed.Host(): n.seed}
	n.active.Store(len(spares) > 0)
	return n, nil
}

func (n *cluster) Name() string     { return n.seed.Name() }
func (n *cluster) Endpoint() string { return n.seed.Endpoint() }

// isActive reports whether the node is known to be a cluster, and takes the seed's map if that is news.
func (n *cluster) isActive() bool {
	if n.active.Load() {
		return true
	}
	return n.learnFrom(n.seed)
}

// learnFrom takes the map that p got when it connected, unless there is one already. It reports
// whether p belongs to a cluster.
func (n *cluster) learnFrom(p *pool.Pool) bool {
	m, _ := p.Cluster()
	if m == nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.masters == nil {
		n.applyLocked(*m)
	}
	n.active.Store(true)
	return true
}

func (n *cluster) Route(key string) Route {
	if _, known := n.seed.Cluster(); known && !n.isActive() {
		return n.seed
	}
	return &route{node: n, slot: slots.Of(key)}
}

func (n *cluster) Server(key string) *pool.Pool {
	if !n.isActive() {
		return n.seed
	}
	return n.owner(slots.Of(key))
}

// owner returns the master of a slot, or else a server that will redirect to it.
func (n *cluster) owner(slot int) *pool.Pool {
	if !n.isActive() {
		return n.seed
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.owners != nil && n.owners[slot] != nil {
		return n.owners[slot]
	}
	return n.contactLocked()
}

// contactLocked returns a server that is not known to fail, if there is one.
func (n *cluster) contactLocked() *pool.Pool {
	if usable(n.seed) {
		return n.seed
	}
	for _, endpoint := range slices.Concat(slices.Sorted(maps.Keys(n.members)), n.known, n.spares) {
		if p, err := n.memberLocked(endpoint); err == nil && usable(p) {
			return p
		}
	}
	return n.seed
}

func usable(p *pool.Pool) bool {
	state := p.Stat().State
	return state != pool.Suspect && state != pool.Closed
}

func (n *cluster) Servers() []*pool.Pool {
	if !n.isActive() {
		return []*pool.Pool{n.seed}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.masters == nil {
		return []*pool.Pool{n.contactLocked()}
	}
	return slices.Clone(n.masters)
}

// Stat adds up the calls and connections of the masters. The rest is that of a master that fails,
// or else of one that is in use.
func (n *cluster) Stat() pool.Stat {
	var all pool.Stat
	for _, p := range n.Servers() {
		s, sum := p.Stat(), all
		if s.State >= all.State {
			all = s
		}
		all.Waiting, all.InFlight, all.Connects = sum.Waiting+s.Waiting, sum.InFlight+s.InFlight, sum.Connects+s.Connects
	}
	all.Addr = n.Name()
	return all
}

// memberLocked returns the pool of an endpoint. A new one does not connect before its first call.
func (n *cluster) memberLocked(endpoint string) (p *pool.Pool, err error) {
	switch {
	case n.members == nil:
		return nil, pool.ErrClosed
	case n.members[endpoint] != nil:
		return n.members[endpoint], nil
	case len(n.members) >= maxMembers:
		return nil, fmt.Errorf("the cluster has more than %d servers", maxMembers)
	}
	if p, err = n.seed.Member(endpoint, func(change pool.Change) { n.changed(p, change) }); err == nil {
		n.members[endpoint] = p
	}
	return p, err
}

// redirected returns the server that a redirect names. After MOVED it owns the slot.
func (n *cluster) redirected(slot int, to string, moved bool) (*pool.Pool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, err := n.memberLocked(to)
	if err != nil || !moved {
		return p, err
	}
	if n.owners == nil {
		n.owners = make([]*pool.Pool, slots.Count)
	}
	if n.owners[slot] != p {
		n.owners[slot], n.sole, n.mapped = p, "", true
		n.requestRefreshLocked() // slots seldom move alone
	}
	return p, nil
}

// mayVote returns an error if the reply of p must not count, because another node is the same cluster.
func (n *cluster) mayVote(p *pool.Pool) error {
	if !n.learnFrom(p) {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.twin
}

func (n *cluster) Close() error {
	n.work.Close()
	n.mu.Lock()
	members := n.members
	n.members = nil
	n.mu.Unlock()
	for _, p := range members {
		n.work.Go(func() { _ = p.Close() }) // it returns no error
	}
	n.work.Wait()
	return nil
}
