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
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/seeds"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// More rigs are hardly faster on two cores, and they hide faults: a holder that is starved of CPU
// loses its lock before a rival can get it too.
const defaultAccidents, defaultRigs = 36, 6

// maxGuardedClusters is how many run at once. Each grant there asks several members through proxies
// of this process, and if those starve, no client gets a reply in time.
const maxGuardedClusters = 5

var (
	accidents = flag.Int("accidents", defaultAccidents, "how many accidents happen behind Sentinels; half as many happen behind a name, and a tenth to guarded clusters")
	rigs      = flag.Int("rigs", defaultRigs, "how many groups with Sentinels run at once; half as many run behind a name")
	seed      = flag.Uint64("seed", 0, "chooses the accidents and their delays; 0: any")
	only      = flag.String("only", "", "a regular expression that the titles of the accidents must match")
	unguarded = flag.Bool("unguarded", false, "turns the failover guard off, to show that the accidents then give two holders")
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

// Each accident gets a new cluster, because Redis delays an election that closely follows another,
// and a delayed planned failover stops the writes for longer than a lock lives.
func TestTheGuardKeepsOneHolderOnACluster(t *testing.T) {
	random := begin(t)
	if sentinelSetup(t) != accident.Network {
		t.Skip("needs a network that can be cut")
	}
	kinds := chosenKinds(t, accident.GuardedCluster)
	playAll(t, accident.GuardedCluster, planSingles(random, kinds, share(accident.GuardedCluster, *accidents)))
}

// begin skips a short run, and logs how to repeat a long one.
func begin(t *testing.T) *rand.Rand {
	t.Helper()
	require.Positive(t, *rigs, "-rigs")
	require.Positive(t, *accidents, "-accidents")
	seed := cmp.Or(*seed, seeds.Get())
	t.Logf("-seed %d -accidents %d -rigs %d -only %q", seed, *accidents, *rigs, *only)
	return rand.New(rand.NewPCG(seed, 0))
}

// sentinelSetup does without partitions where the system cannot have them, except in CI.
func sentinelSetup(t *testing.T) accident.Setup {
	t.Helper()
	_, err := servers.For(t).Network()
	if errors.Is(err, proxy.ErrNoAliases) && os.Getenv("TEST_REDLOCK_STRICT") != "true" {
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

// share halves n for a name, behind which there are half as many kinds of accidents. A guarded
// cluster gets a tenth, since each of its accidents takes six new servers and long pauses.
func share(setup accident.Setup, n int) int {
	switch setup {
	case accident.Name:
		return (n + 1) / 2
	case accident.GuardedCluster:
		return (n + 9) / 10
	default:
		return n
	}
}

// judge returns the first promise that the outcome of the round breaks.
func (r round) judge(got accident.Outcome, ttl time.Duration) error {
	harmless := !slices.ContainsFunc(r, func(s accident.Step) bool { return !s.KeepsLocks() })
	switch {
	case got.TwoHolders > 0:
		return errors.New("two holders")
	case got.StaleFences > 0:
		return errors.New("a fencing number did not grow")
	case harmless && !got.Kept:
		return errors.New("a held lock was lost")
	case got.Pause > ttl && !slices.ContainsFunc(r, accident.Step.MayPause): // A pause outlasts the TTL.
		return errors.New("the guard paused")
	}
	return nil
}

type result struct {
	accident.Tally
	accidents int
}

// playAll plays each share of rounds on a rig of its own, and logs the sum.
func playAll(t *testing.T, setup accident.Setup, shares [][]round) {
	results := make([]result, len(shares))
	var wg sync.WaitGroup
	limit := len(shares)
	if setup == accident.GuardedCluster {
		limit = min(*rigs, maxGuardedClusters)
	}
	running := make(chan struct{}, limit)
	for i, rounds := range shares {
		running <- struct{}{}
		// Rigs mostly wait, and t.Parallel would run only as many as there are cores.
		wg.Go(func() {
			defer func() { <-running }()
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
	contest := accident.NewContest(rig, ttlFor(setup), libraries...)
	contest.Retake = true
	defer contest.Close()
	for i, round := range rounds {
		outcomes, err := contest.Play(t.Context(), round...)
		for team, outcome := range outcomes {
			if fault := round.judge(outcome, ttlFor(setup)); fault != nil {
				t.Errorf("round %d, team %q: %q: %v: %+v", i, teams[team].name, round.titles(), fault, outcome)
			}
			r.Add(outcome.Tally)
		}
		require.NoError(t, err, "round %d: %q", i, round.titles())
		require.NoError(t, contest.Ready(t.Context()), "after round %d: %q", i, round.titles())
		r.accidents += len(round)
	}
}
