// Package onlooker lets check and the exporter look at servers without beginning a pause of the
// guard. No lock depends on it.
//
// A guarded connection begins a pause that is due. If a tool did that on a standby, the server would
// have no pause left when it gets the master's address. So tools use other connections.
package onlooker

import (
	"context"
	"log/slog"
	"sync"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/pool"
)

// Of returns a Set with the same configuration, whose connections have no guard and so begin
// no pause. It has no Locks, and is closed with the Locker.
func Of(s *node.Set) *node.Set {
	s.Onlooker.Once.Do(func() {
		s.Onlooker.Set = s
		if !s.IsOnlooker && s.HasGuard() && s.Ops.Enter() {
			s.Onlooker.Set = newOnlooker(s)
		}
	})
	return s.Onlooker.Set
}

// newOnlooker must follow Ops.Enter, so that the Locker's Close waits for these nodes too.
func newOnlooker(s *node.Set) *node.Set {
	o := &node.Set{Locker: s.Locker, Lists: s.Lists, Ops: s.Ops, IsOnlooker: true}

	all, _ := node.Join(s.WithoutGuards())
	var current, previous node.ClusterRegistry // One cluster can be both lists, with two prefixes.
	for i, c := range all {
		c.Logger = slog.New(withoutEvictions{s.Logger.Handler()})
		if s.Lists.Current.Has(i) {
			o.Nodes = append(o.Nodes, again(c, &current))
		} else {
			o.AddPrevious(again(c, &previous), all)
		}
	}

	context.AfterFunc(s.Ops.Closing, func() {
		defer s.Ops.Done()
		var closing sync.WaitGroup
		for _, n := range o.Nodes {
			closing.Go(func() { _ = n.Close() }) // It returns no error.
		}
		closing.Wait()
	})
	return o
}

// again is [node.New] for an address that the Locker has already accepted.
func again(c pool.Config, registry *node.ClusterRegistry) node.Node {
	n, err := node.New(c, registry)
	if err != nil {
		panic("onlooker: a valid configuration is refused without its guard: " + err.Error())
	}
	return n
}

// withoutEvictions drops a pool's warnings of eviction. They would speak of two holders, which the
// clients' guard prevents.
type withoutEvictions struct{ slog.Handler }

func (h withoutEvictions) Handle(ctx context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if a.Key == "eviction" {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}
