package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/pool"
)

// A connection under the failover guard begins a pause that is due. If a tool did that on a standby, the
// server would have no pause left when it gets the master's address. So tools use other connections.

// onlooking is the part of a [Set] that serves tools.
type onlooking struct {
	// TakesNoLocks says that the Locker exists only for a tool, so that nothing should use its own connections.
	TakesNoLocks atomic.Bool

	once     sync.Once
	onlooker *Set

	// foreseen has the default guards that the connections of an onlooker lack. It is set by [Set.Part].
	foreseen config.Guards
	looks    bool // The Set is an onlooker.
}

// Onlooker returns a Set with the same configuration, whose connections have no default guard and so begin
// none of its pauses. Explicit guards stay on. It has no Locks, and is closed with the Locker.
func (s *Set) Onlooker() *Set {
	s.once.Do(func() {
		s.onlooker = s
		if !s.looks && s.HasDefaultGuard() && s.Ops.Enter() {
			s.onlooker = s.newOnlooker()
		}
	})
	return s.onlooker
}

// newOnlooker must follow Ops.Enter, so that the Locker's Close waits for these nodes too.
func (s *Set) newOnlooker() *Set {
	o := &Set{Locker: s.Locker, Lists: s.Lists, Ops: s.Ops}
	o.looks = true

	all, _ := Join(s.WithoutDefaultGuards())
	var current, previous ClusterRegistry // One cluster can be both lists, with two prefixes.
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

// again is [New] for an address that the Locker has already accepted.
func again(c pool.Config, registry *ClusterRegistry) Node {
	n, err := New(c, registry)
	if err != nil {
		panic("node: a valid configuration is refused without its guard: " + err.Error())
	}
	return n
}

// defaultGuards returns those of some lists together, for a lock with the Locker's default options.
func (s *Set) defaultGuards(lists ...*config.Locker) (all config.Guards) {
	for _, list := range lists {
		if list != nil && list.Guard == config.DefaultGuard {
			all = all.Max(list.GuardsFor(&s.Lock))
		}
	}
	return all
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
