package failover

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
)

// A round is a row of accidents. Only the last is watched until its pause has ended.
type round []accident.Step

func (r round) titles() (titles []string) {
	for _, step := range r {
		titles = append(titles, step.Title)
	}
	return titles
}

// plan deals n accidents to the rigs. First each kind has a round to itself, so that even a short
// run watches every kind. The other rounds have up to three, so that some strike during a pause.
func plan(random *rand.Rand, kinds []accident.Accident, n, rigs int) [][]round {
	step := func(kind int) accident.Step { return delayed(random, kinds[kind]) }
	var rounds []round
	for _, kind := range random.Perm(len(kinds))[:min(n, len(kinds))] {
		rounds = append(rounds, round{step(kind)})
	}
	for n -= len(rounds); n > 0; {
		r := make(round, min(1+random.IntN(3), n))
		for i := range r {
			r[i] = step(random.IntN(len(kinds)))
		}
		rounds, n = append(rounds, r), n-len(r)
	}
	shares := make([][]round, min(rigs, len(rounds)))
	for i, r := range rounds {
		shares[i%rigs] = append(shares[i%rigs], r)
	}
	return shares
}

// planSingles gives each of n accidents a rig of its own. No kind repeats before all have happened.
func planSingles(random *rand.Rand, kinds []accident.Accident, n int) (shares [][]round) {
	order := random.Perm(len(kinds))
	for i := 0; i < n && len(kinds) > 0; i++ {
		shares = append(shares, []round{{delayed(random, kinds[order[i%len(kinds)]])}})
	}
	return shares
}

func delayed(random *rand.Rand, kind accident.Accident) accident.Step {
	return accident.Step{Accident: kind, After: time.Duration(random.Int64N(int64(ttl / 2)))}
}

func TestTheDefaultRunWatchesEveryKind(t *testing.T) {
	for _, setup := range []accident.Setup{accident.Name, accident.Sentinels, accident.Network} {
		kinds, n := accident.For(setup), share(setup, defaultAccidents)
		var watched []string
		planned := 0
		for _, r := range slices.Concat(plan(rand.New(rand.NewPCG(1, 2)), kinds, n, defaultRigs)...) {
			watched = append(watched, r[len(r)-1].Title)
			planned += len(r)
		}
		assert.Equal(t, n, planned)
		for _, kind := range kinds {
			assert.Contains(t, watched, kind.Title, "behind %s", setup)
		}
	}
}
