package sim_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
)

// TestPromisesHoldOnCaches plays the histories of [TestPromises] under the restart guard, on nodes that
// are full now and then. It also judges that such a node then grants nothing for as long as the guard.
func TestPromisesHoldOnCaches(t *testing.T) {
	s := newSearch(t, 320, func(seed uint64) *record { return playWorld(seed, onCaches) })
	s.require(t, s.run(t))
	if isBroad() {
		for _, what := range []string{"acquired", "readers", "fencing tokens", "evictions", "forgotten keys", "restored after an eviction"} {
			require.Greater(t, s.counts[what], s.counts["histories"]/50, what)
		}
	}
}

func TestPromisesAreBrokenByEvictionsThatAreAccepted(t *testing.T) {
	requireTwoHolders(t, func(p *plan) {
		onCaches(p)
		p.acceptsEviction, p.reach = true, anyNode
	})
}

func onCaches(p *plan) {
	p.caches, p.forgets, p.long, p.misled = true, true, false, false
	p.reach = max(p.reach, aMinority)
	if p.nodes == 1 {
		p.reach = anyNode
	}
}

// evict makes a node evict some keys. Fencing counters stay unless the plan loses them, because numbers go
// on from whole seconds, which a short guard does not cover.
func (w *world) evict(r *rand.Rand, node int) {
	w.cluster.Node(node).Store(func(s *sim.Store) {
		keys := slices.DeleteFunc(s.SomeKeys(r), func(key string) bool {
			return !w.losesCounters && strings.HasPrefix(key, "redlock:fence:")
		})
		if len(keys) == 0 {
			return
		}

		lost := memories(s)
		s.Evict(keys...)
		kept := memories(s)
		maps.DeleteFunc(lost, func(m memory, _ time.Time) bool { return !kept[m].IsZero() })
		w.noteLost(node, lost)

		w.mu.Lock()
		defer w.mu.Unlock()
		w.logLocked(fmt.Sprint("node ", node+1), "evicts %v", keys)
		w.counts["evictions"]++
		w.evicted[node] = time.Now()
	})
}

// judgeGrantLocked judges that only a holder sets keys on a node whose evicted locks may still be valid.
func (w *world) judgeGrantLocked(node, client int, script *scripts.Script, args []string, reply any) {
	_, granted := reply.(int64)
	at, hasEvicted := w.evicted[node]
	switch {
	case !granted, !script.CanSetKeys(), slices.Contains(args, "again"): // No free key has been set.
	case !hasEvicted, w.acceptsEviction, time.Since(at) >= w.guard:
	case hasPass(args):
		w.counts["restored after an eviction"]++
	default:
		w.violatedLocked("node %d grants %s to client %d, %v after an eviction", node+1, short(args[0]), client+1, time.Since(at))
	}
}

// hasPass reports whether a call is that of a holder who may restore its keys during a pause.
func hasPass(args []string) bool { return args[len(args)-1] == "pass" }
