package sim_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
)

// TestFencing plays the histories of [TestPromises] on nodes whose clocks are far apart or which
// lose keys and counters, and judges the fencing tokens.
// One that failed is played again by
//
//	go test ./internal/testkit/sim -run '^TestFencing$' -seed N -histories 1 -count 20
//
// The seed decides what clients, nodes and the network do. The pauses that the
// library draws for itself it does not decide, nor who is first of two
// goroutines that wake at the same moment, so more than one play may be needed.
func TestFencing(t *testing.T) {
	s := newSearch(t, 2000, func(seed uint64) *record { return playFencing(seed, false) })
	s.require(t, s.run(t))
	if isBroad() {
		played := s.counts["histories"]
		require.Greater(t, s.counts["acquired"], 3*played)
		for _, what := range []string{
			"acquired several names", "resumed", "votes for confirmed numbers", "ErrTaken", "ErrNoQuorum", "renewed", "lost",
			"judged after a loss of counters",
		} {
			require.Greater(t, s.counts[what], played/10, what)
		}
	}
}

// The control: nodes that claim to have raised their counters when they are
// asked to confirm a number, and have not, are a library without the confirming
// round. TestFencing finds that at once, or it would find nothing.
func TestFencingWithoutTheConfirmingRoundIsFoundOut(t *testing.T) {
	s := newControl(t, 1000, func(seed uint64) *record { return playFencing(seed, true) })
	found := s.run(t)
	require.NotNil(t, found)
	require.Contains(t, found.violation, "token")
	require.Contains(t, found.String(), "VIOLATION")
}

// longGuard is a restart guard that covers clocks which are minutes apart.
const longGuard = 5 * time.Minute

var (
	smallToken           = regexp.MustCompile(`^client \d+ holds .* with token `)
	smallTokenOrTwoHolds = regexp.MustCompile(smallToken.String() + "|" + twoHolders.String())
)

// playFencing plays the history of a seed. It must be called inside a bubble.
func playFencing(seed uint64, lies bool) *record {
	random := rand.New(rand.NewPCG(seed, 0))
	w := newWorld(seed, random, func(p *plan) {
		*p = plan{nodes: 3 + 2*random.IntN(2), reach: pick(random, []reach{noNode, anyNode, anyNode, anyNode}), fencing: true, drift: p.drift, wrong: p.wrong}
		p.apart = pick(random, []time.Duration{0, time.Minute, longGuard/2 - time.Second - time.Millisecond})
		switch random.IntN(7) {
		case 0:
			p.forgets, p.unguarded = true, true
		case 1, 2: // The nodes' clocks run at the right rate, or they would drift further apart.
			p.forgets, p.losesCounters, p.unguarded, p.guard, p.wrong = true, true, random.IntN(2) == 0, longGuard, 1
		}
	})
	for node := range w.nodes {
		n := w.cluster.Node(node)
		n.Store(func(s *sim.Store) {
			s.SetClock(pick(random, []time.Duration{0, w.apart, between(random, 0, w.apart+1)}))
		})
		if lies {
			n.Lie()
		}
	}
	work, fate := (*process).live, w.stepClocks
	if w.losesCounters {
		work, fate = (*process).liveWithRests, w.loseCounters
	}
	w.play(work, func(over <-chan struct{}) { fate(random, over) })
	var closing sync.WaitGroup
	for _, p := range w.processes {
		closing.Go(p.close)
	}
	closing.Wait()
	if w.unguarded { // Two may then hold a lock at once.
		return w.only(smallToken)
	}
	return w.only(smallTokenOrTwoHolds)
}

// stepClocks adds clocks that jump by up to an hour to what befalls the nodes.
func (w *world) stepClocks(r *rand.Rand, over <-chan struct{}) {
	steps := rand.New(rand.NewPCG(r.Uint64(), 0))
	var troubles sync.WaitGroup
	defer troubles.Wait()
	troubles.Go(func() { w.befall(r, over) })
	for !endsWithin(over, between(steps, 0, 400*time.Millisecond)) {
		w.cluster.Node(steps.IntN(w.nodes)).Store(func(s *sim.Store) { s.SetClock(between(steps, -time.Hour, time.Hour)) })
	}
}

// loseCounters lets some nodes restart from old snapshots, between spells of other troubles.
func (w *world) loseCounters(r *rand.Rand, over <-chan struct{}) {
	for {
		spell := make(chan struct{})
		time.AfterFunc(between(r, 0, 400*time.Millisecond), func() { close(spell) })
		w.befall(r, spell)
		if r.IntN(2) == 0 {
			w.cluster.Node(r.IntN(w.nodes)).Store((*sim.Store).Save)
		}
		w.count("lost counters")
		for _, node := range r.Perm(w.nodes)[:1+r.IntN(w.nodes)] {
			w.log(fmt.Sprint("node ", node+1), "restarts as it was saved")
			w.cluster.Node(node).Stop()
			w.cluster.Node(node).Start((*sim.Store).Restore)
		}
		if endsWithin(over, w.rest(r)) {
			return
		}
	}
}

func (p *process) liveWithRests(r *rand.Rand) {
	for range 3 {
		p.live(r)
		time.Sleep(p.rest(r))
	}
}

// rest draws a time that is about as long as makes a difference to lost counters.
func (w *world) rest(r *rand.Rand) time.Duration {
	return pick(r, []time.Duration{0, w.apart, longGuard, 2 * longGuard}) + between(r, 0, 5*time.Second)
}

func endsWithin(over <-chan struct{}, d time.Duration) bool {
	select {
	case <-over:
		return true
	case <-time.After(d):
		return false
	}
}
