package onlooker

import (
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/pool"
)

// A Part is one list of nodes as the clients see it that have no other list: with its own key prefix,
// guards and node names. Its Set has no Locks.
type Part struct {
	*node.Set

	// foreseen has the guards that the connections lack, if they are those of an onlooker.
	foreseen config.Guards
}

// PartOf returns one of s.Lists. It uses the same connections as s.
func PartOf(s *node.Set, list lease.Set) Part {
	c, guarding := *s.Locker, []*config.Locker{s.Locker}
	if !s.Lists.Moving() {
		guarding = append(guarding, s.Previous) // Only the guards change, so the nodes obey those of both lists.
	}
	if list != s.Lists.Current {
		guarding = []*config.Locker{s.Previous}
		c.Node = s.PoolConfig(pool.Config{}, s.Previous)
		c.KeyPrefix = c.Node.KeyPrefix
		c.Guard, c.ImpliedFailover = s.Previous.Guard, s.Previous.ImpliedFailover
		c.Nodes = s.Previous.Nodes
	}
	c.Previous = nil

	part := Part{Set: &node.Set{Locker: &c, Lists: lease.Lists{Current: lease.First(list.Len())}, Ops: s.Ops}}
	if s.IsOnlooker {
		part.foreseen = guardsOf(s, guarding...)
	}
	for i := range list.All {
		part.Nodes = append(part.Nodes, s.AsListed(i))
	}
	return part
}

// guardsOf returns those of some lists together, for a lock with the Locker's default options.
func guardsOf(s *node.Set, lists ...*config.Locker) (all config.Guards) {
	for _, list := range lists {
		if list != nil {
			all = all.Max(list.GuardsFor(&s.Lock))
		}
	}
	return all
}
