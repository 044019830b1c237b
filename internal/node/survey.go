package node

import (
	"context"
	"slices"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/node/survey"
	"github.com/redquorum/go-redlock/pool"
)

// Roster asks the servers behind a node, beginning with via, whose INFO is shown if it has replied.
// The roster of a lone server is empty, and costs nothing.
func (s *Set) Roster(ctx context.Context, n Node, via *pool.Pool, shown info.Fields) survey.Roster {
	c := survey.Call{Clock: s.Clock, Timeout: s.Node.Timeout}
	slotMap, _ := via.Cluster()
	clustered := slotMap != nil || shown["cluster_enabled"] == "1"

	switch n := n.(type) {
	case *group:
		c.Open = func(endpoint string) (*pool.Pool, error) { return n.Member(endpoint, nil) }
		return c.OfGroup(ctx, n.masterName, n.listed, n.poolOf)
	case *direct:
		c.Open = func(endpoint string) (*pool.Pool, error) { return n.seed.Member(endpoint, nil) }
		clustered = clustered || n.isActive()
	default:
		c.Open = func(string) (*pool.Pool, error) { return nil, survey.ErrNotAsked }
	}

	if clustered {
		others := slices.DeleteFunc(n.Servers(), func(p *pool.Pool) bool { return p == via })
		sources := slices.Insert(others, 0, via)
		if n, ok := n.(*direct); ok {
			spares := n.spareSources(sources)
			defer closeAll(spares)
			sources = append(sources, spares...)
		}
		return c.OfCluster(ctx, sources, s.KeyPrefix)
	}
	return c.OfReplicated(ctx, via, shown)
}

// spareSources returns new pools for other announced or listed members, so that a cluster with
// few masters can be listed when those are down. The caller closes the pools.
func (n *direct) spareSources(masters []*pool.Pool) (spares []*pool.Pool) {
	taken := make(map[string]bool)
	for _, p := range masters {
		taken[p.Host()] = true
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	for range survey.MaxSources - len(masters) {
		endpoint := n.view.Contact(func(endpoint string) bool { return taken[endpoint] })
		if taken[endpoint] {
			break
		}
		taken[endpoint] = true
		if p, err := n.seed.Member(endpoint, nil); err == nil {
			spares = append(spares, p)
		}
	}
	return spares
}

func closeAll(pools []*pool.Pool) {
	for _, p := range pools {
		_ = p.Close() // It returns no error.
	}
}
