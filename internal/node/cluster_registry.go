package node

import (
	"fmt"
	"sync"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/slots"
)

// ClusterRegistry keeps one cluster from voting as several nodes of a Locker. The zero value is ready to use.
type ClusterRegistry struct {
	mu sync.Mutex

	// nodes maps each node that may vote to the ids of its members.
	nodes map[*direct]map[string]bool
}

// register returns an error if a server of the map belongs to another node.
func (c *ClusterRegistry) register(n *direct, m slots.Map) error {
	ids := make(map[string]bool)
	for _, r := range m.Ranges {
		for _, member := range r.Members {
			// Some services show an empty id or zeros, which must not make two clusters look alike.
			ids[member.ID] = info.IsID(member.ID)
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for other, registered := range c.nodes {
		for id := range ids {
			if other != n && registered[id] {
				return fmt.Errorf("%w as %s, which has one vote: give its members in one redis+cluster:// URL", slots.ErrSameCluster, other.Name())
			}
		}
	}

	if c.nodes == nil {
		c.nodes = make(map[*direct]map[string]bool)
	}
	c.nodes[n] = ids
	return nil
}
