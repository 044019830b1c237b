package admin

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// checkPrefix begins the names of the locks that Check acquires.
const checkPrefix = "redlock-check-"

// Check examines whether the nodes are fit to hold locks. On each node it opens a connection, reads the settings, and
// acquires, renews and releases a lock with a random name ("redlock-check-…"). In a Redis Cluster it does so on
// each master that can get locks.
//
// The report has a finding for each node that fails one of these, and for "reach" also if
// all is well: then it describes the node.
//
//	reach        the node replies on a new connection
//	round-trip   it replies well within the node timeout
//	scripts      this user can lock, renew and release
//	fencing      this user can use fencing counters
//	channels     waiters can be notified of releases
//	shared       this user can use shared locks
//	listing      this user can use List and Watch
//	clock        its clock agrees with those of the other nodes, and runs at the rate of ours
//	info         this user can read what the following need
//	role         the node is an independent master without replicas, or WithFailoverGuard covers them
//	slots        a Redis Cluster shows its slot map
//	duplicate    no other address leads to the same server
//	eviction     it evicts no keys
//	persistence  locks survive a restart, or a guard covers it
//	uptime       it did not restart a moment ago
//	guard        WithFailoverGuard can work there, if it is set
//	pause        that guard does not pause new locks; like any client, Check starts a pause that is due
//
// Check returns [redlock.ErrClosed] after Close, and the context's error if ctx ended.
func (a *Admin) Check(ctx context.Context) (*Report, error) {
	name := checkPrefix + rand.Text()
	ctx, end, err := a.begin(ctx, "check", name)
	if err != nil {
		return nil, err
	}
	defer end()
	var wg sync.WaitGroup
	byNode := make([][]*server, len(a.locker.Nodes))
	for i, n := range a.locker.Nodes {
		wg.Go(func() { byNode[i] = a.serversOf(ctx, n, name) })
	}
	wg.Wait()
	nodes := slices.Concat(byNode...)
	// First this: it makes the restart guard look at the nodes.
	if err := a.try(ctx, nodes, name); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		wg.Go(func() { n.examine(ctx, scripts.CallPrefix+name) })
	}
	wg.Wait()
	if err := a.ended(ctx, "check", name); err != nil {
		return nil, err
	}
	compare(nodes)
	r := &Report{}
	for _, servers := range byNode {
		r.Findings = append(r.Findings, findingsOf(servers)...)
	}
	r.Verdict = judge(nodes, r.Findings)
	return r, nil
}
