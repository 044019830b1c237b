package admin

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// checkPrefix begins the names of the locks that Check acquires.
const checkPrefix = "redlock-check-"

// Check examines whether the nodes are fit to hold locks. On each node it opens a connection, reads the settings, and
// acquires, renews and releases a lock with a random name ("redlock-check-…"). In a Redis Cluster it does so on
// each master that can get locks. It also connects to the Sentinels, replicas and cluster members
// behind each node, at the addresses that are announced for them, and only reads there.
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
//	clock        its clock agrees with those of the other nodes, and of its own members, and runs at the rate of ours
//	info         this user can read what the following need
//	role         the node is an independent master without replicas, or WithFailoverGuard covers them
//	slots        a Redis Cluster shows its slot map, and allows ASKING
//	duplicate    no other address leads to the same server
//	eviction     it evicts no keys, nor would a replica that takes over
//	persistence  locks survive a restart, or a guard covers it
//	uptime       it did not restart a moment ago
//	guard        WithFailoverGuard can work there, if it is set
//	pause        that guard does not pause new locks; like any client, Check starts a pause that is due
//	witness      its Sentinels, or the members of its cluster, reply, name the same master and are enough for a failover
//	replica      behind Sentinels or in a cluster, each master has a replica; each replica works
//	members      Check can reach and may ask all these servers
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
	crews := make([]*crew, len(byNode))
	for i, servers := range byNode {
		wg.Go(func() { crews[i] = a.crewOf(ctx, servers) })
	}
	wg.Wait()
	if err := a.ended(ctx, "check", name); err != nil {
		return nil, err
	}
	return newReport(byNode, crews, a.locker.Clock.Elapsed()), nil
}

// crewOf asks the Sentinels, replicas and cluster members behind the servers of one node.
func (a *Admin) crewOf(ctx context.Context, servers []*server) *crew {
	n := servers[max(0, slices.IndexFunc(servers, (*server).visible))]
	return newCrew(n.node.Name(), a.locker.Roster(ctx, n.node, n.pool, n.info), n.guarded())
}

// newReport judges what Check has gathered by now.
func newReport(byNode [][]*server, crews []*crew, now time.Duration) *Report {
	all := slices.Concat(byNode...)
	for i, servers := range byNode {
		for _, n := range servers {
			n.crew = crews[i]
		}
	}
	compare(all)
	fitting := fittingGuard(all)
	r := &Report{}
	for i, servers := range byNode {
		for _, n := range servers {
			n.fitting, n.sinceTried = fitting, now-n.triedAt
		}
		r.Findings = slices.Concat(r.Findings, findingsOf(servers), crews[i].findings())
		r.Members = append(r.Members, crews[i].members...)
	}
	r.Verdict = judge(all, r.Findings)
	return r
}
