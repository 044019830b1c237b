package failover

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// More rigs are hardly faster on two cores, and they hide faults: a holder that is starved of CPU
// loses its lock before a rival can get it too.
const defaultAccidents, defaultRigs = 36, 6

var (
	accidents = flag.Int("accidents", defaultAccidents, "how many accidents happen behind Sentinels; half as many happen behind a name")
	rigs      = flag.Int("rigs", defaultRigs, "how many groups with Sentinels run at once; half as many run behind a name")
	seed      = flag.Uint64("seed", 0, "chooses the accidents and their delays; 0: any")
	only      = flag.String("only", "", "a regular expression that the titles of the accidents must match")
)

func TestTheGuardKeepsOneHolderThroughRandomAccidents(t *testing.T) {
	random := begin(t)
	var wg sync.WaitGroup
	for _, setup := range []accident.Setup{accident.Name, sentinelSetup(t)} {
		if kinds := chosenKinds(t, setup); len(kinds) > 0 {
			shares := plan(random, kinds, share(setup, *accidents), share(setup, *rigs))
			wg.Go(func() { playAll(t, setup, shares) })
		}
	}
	wg.Wait()
}

func TestAClusterKeepsOneHolderThroughTheWorkOfOperators(t *testing.T) {
	random := begin(t)
	kinds := chosenKinds(t, accident.Cluster)
	playAll(t, accident.Cluster, plan(random, kinds, len(kinds), len(kinds))) // a new rig for each
}

// begin skips a short run, and logs how to repeat a long one.
func begin(t *testing.T) *rand.Rand {
	t.Helper()
	if testing.Short() {
		t.Skip("waits out real failovers")
	}
	require.Positive(t, *rigs, "-rigs")
	require.Positive(t, *accidents, "-accidents")
	seed := cmp.Or(*seed, rand.Uint64())
	t.Logf("-seed %d -accidents %d -rigs %d -only %q", seed, *accidents, *rigs, *only)
	return rand.New(rand.NewPCG(seed, 0))
}

// sentinelSetup does without partitions where the system cannot have them, except in CI.
func sentinelSetup(t *testing.T) accident.Setup {
	t.Helper()
	_, err := servers.For(t).Network()
	if errors.Is(err, proxy.ErrNoAliases) && os.Getenv("CI") != "true" {
		t.Log("no partitions are tested:", err)
		return accident.Sentinels
	}
	require.NoError(t, err)
	return accident.Network
}

func chosenKinds(t *testing.T, setup accident.Setup) []accident.Accident {
	t.Helper()
	pattern, err := regexp.Compile(*only)
	require.NoError(t, err)
	return slices.DeleteFunc(accident.For(setup), func(a accident.Accident) bool { return !pattern.MatchString(a.Title) })
}

// share halves n for a name, behind which there are half as many kinds of accidents.
func share(setup accident.Setup, n int) int {
	if setup == accident.Name {
		return (n + 1) / 2
	}
	return n
}

type result struct {
	accident.Tally
	accidents int
}

// playAll plays each share of rounds on a rig of its own, and logs the sum.
func playAll(t *testing.T, setup accident.Setup, shares [][]round) {
	results := make([]result, len(shares))
	var wg sync.WaitGroup
	for i, rounds := range shares {
		// Rigs mostly wait, and t.Parallel would run only as many as there are cores.
		wg.Go(func() {
			t.Run(fmt.Sprint("rig ", i, " behind ", setup), func(t *testing.T) { results[i].play(t, setup, rounds) })
		})
	}
	wg.Wait()
	var sum result
	for _, r := range results {
		sum.accidents += r.accidents
		sum.Add(r.Tally)
	}
	t.Logf("behind %s: %d accidents, %+v", setup, sum.accidents, sum.Tally)
}

func (r *result) play(t *testing.T, setup accident.Setup, rounds []round) {
	rig, err := accident.NewRig(servers.For(t), setup)
	require.NoError(t, err)
	defer func() { assert.NoError(t, rig.Close()) }()
	teams := teamsFor(setup)
	var libraries []accident.Library
	for _, team := range teams {
		libraries = append(libraries, team.open)
	}
	contest := accident.NewContest(rig, ttl, libraries...)
	contest.Retake = true
	defer contest.Close()
	for i, round := range rounds {
		outcomes, err := contest.Play(t.Context(), round...)
		for team, outcome := range outcomes {
			got := outcome.Tally
			if got.TwoHolders > 0 || got.StaleFences > 0 {
				t.Errorf("round %d, team %q: %q: %+v", i, teams[team].name, round.titles(), got)
			}
			r.Add(got)
		}
		require.NoError(t, err, "round %d: %q", i, round.titles())
		require.NoError(t, contest.Ready(t.Context()), "after round %d: %q", i, round.titles())
		r.accidents += len(round)
	}
}
