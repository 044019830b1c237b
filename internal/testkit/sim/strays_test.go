package sim_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
)

// TestAStrayKeyStallsNoWaiter plays the contests of [TestWaitersTakeTurns] while one node after the other has
// keys that belong to no holder. Turns are not judged, and a few histories may miss the bound on
// idle time.
func TestAStrayKeyStallsNoWaiter(t *testing.T) {
	s := newSearch(t, 200, countingMissedAims(playStrays))
	s.require(t, s.run(t))
	require.LessOrEqual(t, s.counts["missed an aim"], 2+s.counts["histories"]/50, "to see one, play single histories")
	if isBroad() {
		for _, what := range []string{"won lock", "won shared lock", "won semaphore", "stray keys", "old snapshots"} {
			require.Positive(t, s.counts[what], what)
		}
	}
}

func playStrays(seed uint64) *record {
	random := rand.New(rand.NewPCG(seed, 0))
	l := lineup{
		prize:     pick(random, []prize{ordinaryLock, ordinaryLock, sharedLock, somePermit}),
		seats:     1,
		nodes:     pick(random, []int{3, 5}),
		processes: pick(random, []int{2, 3, 5}),
		crowd:     pick(random, []int{1, 3}),
		distance:  pick(random, []time.Duration{0, 20 * time.Millisecond}),
		work:      pick(random, []time.Duration{2 * time.Millisecond, 20 * time.Millisecond, 2 * time.Second, 2 * time.Second}),
		rest:      pick(random, []time.Duration{0, 20 * time.Millisecond, 2 * time.Second}),
		badNode:   true,
	}
	return l.play(seed, random, func(c *contest) {
		for _, node := range random.Perm(c.nodes) {
			c.strayAt(node)
		}
	})
}

// strayAt gives a node a key of no holder for some turns, by setting one or by a restart from an old snapshot.
func (c *contest) strayAt(number int) {
	node, key := c.cluster.Node(number), c.all[0].key
	stray := "Zm9yZ290dGVuLXRva2VuLQ.gone"
	// Readers that a snapshot brings back delay writers, which is a stated limit.
	if c.prize == sharedLock || c.random.IntN(2) == 0 {
		c.disturbed(number, "stray keys")
		node.Store(func(s *sim.Store) { s.Set(key, stray, time.Hour) })
	} else {
		node.Store(func(s *sim.Store) {
			s.Save()
			stray, _, _ = s.Get(key)
		})
		c.disturbed(number, "old snapshots")
		node.Stop()
		c.awaitWins(2) // No lock that the node forgets is held any more.
		node.Start((*sim.Store).Restore)
	}
	c.awaitWins(10 + c.callers())
	node.Store(func(s *sim.Store) {
		if value, _, _ := s.Get(key); value == stray {
			s.Delete(key)
		}
	})
	time.Sleep(time.Second) // All clients have the node again, and so has the next lock.
	c.awaitWins(2)
}

func (c *contest) disturbed(node int, how string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logLocked("node", "%d: %s", node+1, how)
	c.counts[how]++
}
