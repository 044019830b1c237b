package failover

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

var (
	accidents = flag.Int("accidents", 32, "how many accidents happen in all")
	rigs      = flag.Int("rigs", 16, "how many groups of servers run at once")
	seed      = flag.Uint64("seed", 0, "chooses the accidents and their delays; 0: any")
)

const ttl = 2 * time.Second

var guard = redlock.WithFailoverGuard(ttl)

func TestTheGuardKeepsOneHolderThroughRandomAccidents(t *testing.T) {
	if testing.Short() {
		t.Skip("waits out real failovers")
	}
	seed := cmp.Or(*seed, rand.Uint64())
	t.Logf("-seed %d -accidents %d -rigs %d", seed, *accidents, *rigs)
	setups := []accident.Setup{accident.Name, accident.Sentinels}
	results := make([]result, *rigs)
	var wg sync.WaitGroup
	for i := range results {
		setup, share := setups[i%len(setups)], (*accidents+i) / *rigs
		rounds := plan(rand.New(rand.NewPCG(seed, uint64(i))), i/len(setups), share)
		// Rigs mostly wait, and t.Parallel would run only as many as there are cores.
		wg.Go(func() {
			t.Run(fmt.Sprint("rig ", i, " behind ", setup), func(t *testing.T) { results[i].play(t, setup, rounds) })
		})
	}
	wg.Wait()
	for first, setup := range setups {
		var sum result
		for i := first; i < len(results); i += len(setups) {
			sum.accidents += results[i].accidents
			sum.Add(results[i].Tally)
		}
		t.Logf("behind %s: %d accidents, %+v", setup, sum.accidents, sum.Tally)
	}
}

// plan divides n accidents into rounds of up to three, so that some strike during a pause. The first
// is given and has a round to itself, so that even a short run has every kind.
func plan(random *rand.Rand, first, n int) (rounds [][]accident.Step) {
	kinds := accident.Covered()
	for kind, size := first%len(kinds), 1; n > 0; size = 1 + random.IntN(3) {
		round := make([]accident.Step, min(size, n))
		for i := range round {
			round[i] = accident.Step{Accident: kinds[kind], After: time.Duration(random.Int64N(int64(ttl / 2)))}
			kind = random.IntN(len(kinds))
		}
		rounds, n = append(rounds, round), n-len(round)
	}
	return rounds
}

// The clients of a team, in the order in which a contest opens them.
const holder, rival = 1, 2

// withReader returns a team in which one client reads and the others write, so that no two may overlap.
func withReader(reader int) accident.Library {
	opened := 0
	return func(site accident.Site, ttl time.Duration) (*accident.Client, error) {
		if opened++; opened == reader {
			return openReader(site, ttl)
		}
		return accident.Redlock(guard)(site, ttl)
	}
}

func openReader(site accident.Site, ttl time.Duration) (*accident.Client, error) {
	addr := strings.Join(site.Addrs, ",")
	if site.Setup == accident.Sentinels {
		addr = "redis+sentinel://" + addr + "/" + accident.MasterName
	}
	l, err := redlock.New([]string{addr}, guard, redlock.WithTTL(ttl), redlock.WithAutoRenew(true))
	if err != nil {
		return nil, err
	}
	try := func(ctx context.Context, name string) (*accident.Hold, error) {
		k, err := l.TryAcquire(ctx, name, redlock.WithShared(true))
		if err != nil {
			return nil, err
		}
		return &accident.Hold{
			Held:    func() bool { return k.Validity() > 0 },
			Release: func() { _ = k.Release(context.WithoutCancel(ctx)) },
		}, nil
	}
	return &accident.Client{Try: try, Close: func() { _ = l.Close() }}, nil
}

type result struct {
	accident.Tally
	accidents int
}

func (r *result) play(t *testing.T, setup accident.Setup, rounds [][]accident.Step) {
	rig, err := accident.NewRig(servers.For(t), setup)
	require.NoError(t, err)
	defer func() { assert.NoError(t, rig.Close()) }()
	contest := accident.NewContest(rig, ttl, accident.Redlock(guard), withReader(holder), withReader(rival))
	defer contest.Close()
	for i, round := range rounds {
		var titles []string
		for _, step := range round {
			titles = append(titles, step.Title)
		}
		outcomes, err := contest.Play(t.Context(), round...)
		require.NoError(t, err, "round %d: %q", i, titles)
		for team, outcome := range outcomes {
			got := outcome.Tally
			if got.TwoHolders > 0 || got.StaleFences > 0 {
				t.Errorf("round %d, team %d: %q: %+v", i, team, titles, got)
			}
			r.Add(got)
		}
		r.accidents += len(round)
	}
	require.NoError(t, contest.Ready(t.Context()), "after the last round")
}
