package sim_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
)

// A nodeFault is something that happens to one node. begin returns what ends it.
type nodeFault struct {
	name  string
	begin func(c *contest, n *sim.Node) (end func())
}

const refusesScripts = "refuses scripts"

var nodeFaults = []nodeFault{
	{"crashes", func(_ *contest, n *sim.Node) func() {
		n.Stop()
		return func() { n.Start(nil) }
	}},
	{"hangs", func(_ *contest, n *sim.Node) func() {
		n.Hang()
		return n.Resume
	}},
	{"is far away", func(c *contest, n *sim.Node) func() {
		c.setDistance(n, 100*time.Millisecond)
		return func() { c.setDistance(n, 0) }
	}},
	{refusesScripts, func(_ *contest, n *sim.Node) func() {
		n.SetErrors(sim.Instead)
		return func() { n.SetErrors(sim.NoErrors) }
	}},
	{"is cut off from a client", func(c *contest, n *sim.Node) func() {
		client := c.random.IntN(c.processes)
		n.SetApart(client, true)
		return func() { n.SetApart(client, false) }
	}},
}

// TestWaitersDoNotNoticeOneBadNode plays the contests of [TestWaitersTakeTurns] on three nodes, of which
// one after the other has a fault. No lock may stay free for over 50 ms longer than on healthy nodes,
// and no permit for longer than its wasted offers take. That is an aim, which a few histories may
// miss. Turns are not judged.
func TestWaitersDoNotNoticeOneBadNode(t *testing.T) {
	s := newSearch(t, 800, countingMissedAims(playBadNode))
	s.require(t, s.run(t))
	require.LessOrEqual(t, s.counts["missed an aim"], 1+s.counts["histories"]/50, "to see one, play single histories")
	if isBroad() {
		for _, fault := range nodeFaults {
			require.Positive(t, s.counts[fault.name], fault.name)
		}
	}
}

func playBadNode(seed uint64) *record {
	random := rand.New(rand.NewPCG(seed, 0))
	l := lineup{
		prize:     pick(random, []prize{ordinaryLock, ordinaryLock, sharedLock, somePermit}),
		seats:     1,
		nodes:     3,
		processes: pick(random, []int{2, 3, 5}),
		crowd:     pick(random, []int{1, 3}),
		work:      pick(random, []time.Duration{200 * time.Millisecond, 2 * time.Second, 8 * time.Second}),
		rest:      pick(random, []time.Duration{0, 20 * time.Millisecond}),
		badNode:   true,
	}
	return l.play(seed, random, func(c *contest) {
		for _, number := range random.Perm(c.nodes) {
			c.troubleNode(number, pick(random, nodeFaults))
		}
	})
}

// troubleNode gives a node a fault for some turns, from a random moment of a hold on.
func (c *contest) troubleNode(number int, fault nodeFault) {
	time.Sleep(between(c.random, 0, c.work))
	c.disturbed(number, fault.name)
	end := fault.begin(c, c.cluster.Node(number))
	c.awaitWins(2 + c.callers())

	c.disturbed(number, "recovers")
	end()

	// A client finds a dead subscription only at its next ping. Until then, a further fault would be
	// the second.
	time.Sleep(7 * time.Second)
	c.awaitWins(2)
}

func (c *contest) setDistance(n *sim.Node, roundTrip time.Duration) {
	for client := range c.processes {
		n.SetDistance(client, roundTrip)
	}
}
