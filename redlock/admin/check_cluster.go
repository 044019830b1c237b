package admin

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/slots"
)

// serversOf returns the servers of a node that can get locks, each with a key that it owns. With a
// hash tag in the key prefix, that is one master of a cluster.
func (a *Admin) serversOf(ctx context.Context, n node.Node, name string) (found []*server) {
	err := n.Refresh(ctx)
	for i, masters := 0, len(n.Servers()); len(found) < masters && i < 16*slots.Count; i++ {
		key := a.locker.KeyPrefix + name + strconv.Itoa(i)
		p := n.Server(key)
		if !slices.ContainsFunc(found, func(s *server) bool { return s.pool == p }) {
			found = append(found, &server{node: n, pool: p, key: key, locker: a.locker, failed: map[string]error{"slots": err}})
		}
	}
	slices.SortFunc(found, func(a, b *server) int { return strings.Compare(a.pool.Host(), b.pool.Host()) })
	return found
}

func (n *server) clustered() bool {
	m, _ := n.pool.Cluster()
	return m != nil || n.info["cluster_enabled"] == "1"
}

// findingsOf merges the findings of a node's servers, so that a cluster appears as one node. What
// holds for all of them is said once.
func findingsOf(servers []*server) (merged []Finding) {
	reachable := slices.ContainsFunc(servers, func(n *server) bool { return n.failed["reach"] == nil })
	if len(servers) == 1 {
		return servers[0].findings()
	}
	own := make([][]Finding, len(servers))
	count := make(map[Finding]int)
	for i, n := range servers {
		own[i] = n.findings()
		for _, f := range own[i] {
			count[f]++
		}
	}
	for i, n := range servers {
		for _, f := range own[i] {
			switch {
			case count[f] < len(servers):
				f.Seen = "master " + n.pool.Host() + ": " + f.Seen
			case i == 0:
				f.Seen = "every master: " + f.Seen
			default:
				continue
			}
			if f.Kind == FindingUnreachable && reachable {
				f.Kind, f.Endangers = FindingNoGrants, "availability: the node grants no locks in the slots of this master"
			}
			same := slices.IndexFunc(merged, func(g Finding) bool { return g.What == f.What && g.Kind == f.Kind && g.Fix == f.Fix })
			switch {
			case same >= 0:
				merged[same].Seen += "; " + f.Seen
			case f.Kind == FindingReachable:
				merged = slices.Insert(merged, 0, f)
			default:
				merged = append(merged, f)
			}
		}
	}
	return merged
}

// countNodes returns how many nodes have a server that matches.
func countNodes(servers []*server, matches func(*server) bool) int {
	nodes := make(map[node.Node]bool)
	for _, n := range servers {
		if matches(n) {
			nodes[n.node] = true
		}
	}
	return len(nodes)
}
