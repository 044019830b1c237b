package node

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/pool"
)

// A refresh is one command on an open connection. A node whose masters work makes none unasked.
const (
	refreshPause  = 200 * time.Millisecond // the least time between two refreshes
	maxWatchPause = 5 * time.Second        // the most, while a master fails
	watchDivisor  = 64                     // between these, the pause is this part of the failure's age
)

// refresh is the state of the goroutine that reads the slot map again.
type refresh struct{ running, wanted bool }

var clusterSlots = scripts.Command("CLUSTER", "SLOTS")

func (n *cluster) requestRefresh() {
	if n.isActive() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.requestRefreshLocked()
	}
}

func (n *cluster) requestRefreshLocked() {
	n.refresh.wanted = true
	if n.refresh.running || !n.work.Enter() {
		return
	}
	n.refresh.running = true
	go n.keepRefreshing()
}

// keepRefreshing reads the map whenever that is asked for, and also for as long as a master fails.
// Nobody announces its successor, so otherwise a renewal or release would have to fail to find it.
func (n *cluster) keepRefreshing() {
	defer n.work.Done()
	began := n.clock.Elapsed()
	for due := began; ; {
		state := n.takeRefresh()
		if !state.running {
			return
		}
		if now := n.clock.Elapsed(); state.wanted || now >= due {
			_ = n.Refresh(n.work.Closing) // the next failure or redirect asks again
			due = now + min((now-began)/watchDivisor, maxWatchPause)
		}
		if !n.sleep(refreshPause) {
			return
		}
	}
}

// takeRefresh takes the pending request, if any, and decides whether the goroutine goes on.
func (n *cluster) takeRefresh() refresh {
	n.mu.Lock()
	defer n.mu.Unlock()
	state := n.refresh
	state.running = state.wanted || slices.ContainsFunc(n.masters, func(p *pool.Pool) bool { return !usable(p) })
	n.refresh = refresh{running: state.running}
	return state
}

// sleep returns false if the node was closed first.
func (n *cluster) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-n.work.Closing.Done():
		return false
	}
}

func (n *cluster) Refresh(ctx context.Context) (err error) {
	const tries = 3 // a server that fails becomes suspect, so the next try asks another
	for range tries {
		if _, known := n.seed.Cluster(); known && !n.isActive() {
			return nil
		}
		if err = n.readMap(ctx, n.informant()); err == nil || !n.isActive() || ctx.Err() != nil {
			break
		}
	}
	return err
}

// informant returns a server to ask for the map. It is random, so that one with a stale view does
// not mislead for long.
func (n *cluster) informant() *pool.Pool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, i := range rand.Perm(len(n.masters)) {
		if usable(n.masters[i]) {
			return n.masters[i]
		}
	}
	return n.contactLocked()
}

func (n *cluster) readMap(ctx context.Context, from *pool.Pool) error {
	call := clusterSlots
	if !n.isActive() {
		call = scripts.Command("PING") // only connects: some proxies hang up at an unknown command
	}
	results := make(chan pool.Result, 1)
	from.Start(pool.Call{Script: call, Began: n.clock.Elapsed(), To: pool.ReceiverFunc(func(_ int, r pool.Result) { results <- r })})
	var r pool.Result
	select {
	case r = <-results:
	case <-ctx.Done():
		return ctx.Err()
	}
	switch {
	case r.Sent != pool.Answered:
		return r.Err
	case call != clusterSlots && n.isActive():
		return n.readMap(ctx, from)
	case call != clusterSlots:
		return nil
	}
	m, err := slots.ParseMap(r.Reply, from.Host())
	n.mu.Lock()
	defer n.mu.Unlock()
	if err != nil && n.masters == nil {
		// Without a map, only a redirect can lead away from a master that has failed.
		for slot, p := range n.owners {
			if p != nil && !usable(p) {
				n.owners[slot] = nil
			}
		}
	}
	n.applyLocked(m)
	return cmp.Or(r.Err, err)
}

// applyLocked routes by a new map, and closes the pools of failed servers that own no slots.
func (n *cluster) applyLocked(m slots.Map) {
	if len(m.Ranges) == 0 || n.members == nil {
		return
	}
	n.twin = cmp.Or(n.twin, n.claims.claim(n, m))
	// A cluster of one shard stays on the given address for as long as its master does: behind a
	// tunnel or a mapped port, the address that it announces cannot be reached.
	if !n.mapped && usable(n.seed) {
		n.sole = m.Ranges[0].Members[0].Endpoint
	}
	if slices.ContainsFunc(m.Ranges, func(r slots.Range) bool { return r.Members[0].Endpoint != n.sole }) {
		n.sole = ""
	}
	n.owners, n.masters, n.known, n.mapped = make([]*pool.Pool, slots.Count), nil, nil, true
	for _, r := range m.Ranges {
		master := n.seed
		if n.sole == "" {
			master, _ = n.memberLocked(r.Members[0].Endpoint) // if it fails, so does the redirect, with the reason
		}
		for slot := r.First; slot <= r.Last; slot++ {
			n.owners[slot] = master
		}
		if master != nil && !slices.Contains(n.masters, master) {
			n.masters = append(n.masters, master)
			for _, member := range r.Members {
				n.known = append(n.known, member.Endpoint)
			}
		}
	}
	for endpoint, p := range n.members {
		if !usable(p) && !slices.Contains(n.masters, p) {
			n.retireLocked(endpoint, p)
		}
	}
}

// retireLocked gives up on a server, so that the routes that wait for it can move on. The seed's
// pool stays open, since its name may be the only way back to the cluster.
func (n *cluster) retireLocked(endpoint string, p *pool.Pool) {
	if !n.work.Enter() {
		return
	}
	if p != n.seed {
		delete(n.members, endpoint)
	}
	go func() {
		defer n.work.Done()
		if p.Abandon(); p != n.seed {
			_ = p.Close() // it returns no error
		}
		n.health.forget(p)
	}()
}

// Claims keeps one cluster from voting as several nodes of a Locker. The zero value is ready to use.
type Claims struct {
	mu    sync.Mutex
	nodes map[*cluster]map[string]bool // the ids of the members of each node that may vote
}

// claim returns an error if a server of the map belongs to another node.
func (c *Claims) claim(n *cluster, m slots.Map) error {
	ids := make(map[string]bool)
	for _, r := range m.Ranges {
		for _, member := range r.Members {
			ids[member.ID] = strings.Trim(member.ID, "0") != ""
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for other, claimed := range c.nodes {
		for id := range ids {
			if other != n && claimed[id] {
				return fmt.Errorf("%w as %s, which has one vote: give its members in one redis+cluster:// URL", slots.ErrSameCluster, other.Name())
			}
		}
	}
	if c.nodes == nil {
		c.nodes = make(map[*cluster]map[string]bool)
	}
	c.nodes[n] = ids
	return nil
}
