package sim_test

import (
	"log/slog"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
)

// TestOneHolderWithNoOption plays the histories of [TestOneHolderThroughEvictions] with Lockers that get
// only addresses and a dialer. The nodes restart, fail over, are flushed and evict keys.
func TestOneHolderWithNoOption(t *testing.T) {
	harness.RedirectDefaultLog(t, slog.DiscardHandler)
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			s := newSearch(t, 64, func(seed uint64) *record { return d.play(seed) })
			s.require(t, s.run(t))
			s.requireMet(t, "acquired")
			if !isBroad() {
				return
			}

			for _, what := range []string{"eviction", "start with data", "start without data", "flush", "lag", "promotion", "readers overlapped"} {
				require.Greater(t, s.counts[what], s.counts["histories"]/10, what)
			}
		})
	}
}

func TestTurningTheDefaultGuardOffIsFoundOut(t *testing.T) {
	harness.RedirectDefaultLog(t, slog.DiscardHandler)
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			s := newControl(t, 2000, func(seed uint64) *record {
				return d.play(seed, redlock.WithoutGuard()).only(regexp.MustCompile("two holders"))
			})
			require.NotNil(t, s.run(t))
		})
	}
}

// A deployment has plain addresses, and TTLs that the default guard allows on one name.
type deployment struct {
	name  string
	nodes int
	ttls  []time.Duration
}

var (
	mixedTTLs = []time.Duration{time.Second, 4 * time.Second, redlock.DefaultTTL, redlock.DefaultTTL}
	// commonTTL outlasts both pauses that the default TTL gets.
	commonTTL = []time.Duration{30 * time.Second}

	deployments = []deployment{
		{"one node and mixed TTLs", 1, mixedTTLs},
		{"one node and a long TTL", 1, commonTTL},
		{"three nodes and mixed TTLs", 3, mixedTTLs},
		{"three nodes and a long TTL", 3, commonTTL},
	}
)

// guard returns what the documentation says that the clients get. It only times and selects the accidents.
func (d deployment) guard() guard {
	longest := slices.Max(d.ttls)
	if d.nodes == 1 {
		return guard{name: failoverGuard, pause: longest + 2*secondFailover, ttls: d.ttls}
	}
	return guard{name: restartGuard, pause: longest * 5 / 4, ttls: d.ttls}
}

func (d deployment) play(seed uint64, options ...redlock.Option) *record {
	s := newSite(seed, d.guard(), d.nodes)
	s.unfenced = seed%2 == 0
	return s.playAccidents(options...)
}
