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
	"github.com/redquorum/go-redlock/internal/testkit/seeds"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

var (
	histories = flag.Int("histories", 10, "how many random histories are played behind Sentinels; two fifths as many are played on clusters")
	atOnce    = flag.Int("at-once", 32, "how many histories are played at once")
	showSteps = flag.Bool("steps", false, "logs the steps of every history, and not only of one that fails")
)

func TestTheGuardKeepsOneHolderThroughRandomHistories(t *testing.T) {
	if sentinelSetup(t) != accident.Network {
		t.Skip("needs a network that can be cut")
	}
	require.Positive(t, *atOnce, "-at-once")
	first := cmp.Or(*seed, seeds.Get())
	running := make(chan struct{}, *atOnce)
	var wg sync.WaitGroup
	wg.Go(func() {
		t.Run("Sentinels", func(t *testing.T) { playHistories(t, accident.Network, first, *histories, running) })
	})
	wg.Go(func() {
		t.Run("cluster", func(t *testing.T) { playHistories(t, accident.GuardedCluster, first, (2**histories+4)/5, running) })
	})
	wg.Wait()
}

// playHistories gives each history the next seed, so that -seed with -histories 1 repeats one of them.
func playHistories(t *testing.T, setup accident.Setup, first uint64, n int, running chan struct{}) {
	played := make([]accident.History, n)
	var wg sync.WaitGroup
	for i := range played {
		running <- struct{}{}
		time.Sleep(time.Second) // Starting servers takes far more CPU than a history does later.
		wg.Go(func() {
			defer func() { <-running }()
			seed := first + uint64(i)
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { played[i] = playHistory(t, setup, seed) })
		})
	}
	wg.Wait()
	var sum accident.Tally
	recovered := 0
	for _, h := range played {
		for _, tally := range h.Tallies {
			sum.Add(tally)
		}
		if h.Recovered {
			recovered++
		}
	}
	t.Logf("%d histories, after %d of which locks were granted again: %+v", n, recovered, sum)
}

func playHistory(t *testing.T, setup accident.Setup, seed uint64) accident.History {
	random := rand.New(rand.NewPCG(seed, 0))
	teams := []accident.Team{readmeTeam(), mixedTeam(random)}
	h, err := accident.PlayHistory(t.Context(), servers.For(t), setup, random, teams...)
	if err != nil {
		t.Error(err)
	}
	for i, tally := range h.Tallies {
		assert.Zero(t, tally.TwoHolders+tally.StaleFences, "team %q: %+v", teams[i].Name, tally)
	}
	if t.Failed() || *showSteps {
		t.Log("\n" + strings.Join(h.Log, "\n"))
	}
	return h
}

// readmeTeam calls Do again and again, under the default guard.
func readmeTeam() accident.Team {
	return accident.Team{Name: "README", Open: func(site accident.Site, _ int) (*accident.Client, error) {
		opts := []redlock.Option{redlock.WithKeyPrefix(site.KeyPrefix + "lock:")}
		if *unguarded {
			opts = append(opts, redlock.WithoutGuard())
		}
		l, err := site.Locker(opts...)
		if err != nil {
			return nil, err
		}
		try := func(ctx context.Context, name string) (*accident.Hold, error) { return do(ctx, l, name) }
		return &accident.Client{Try: try, Close: func() { _ = l.Close() }}, nil
	}}
}

// mixedTeam has clients that agree only in what promise 10 demands: each guard covers every TTL.
func mixedTeam(random *rand.Rand) accident.Team {
	type client struct {
		ttl, guard, timeout time.Duration
		oneAddress, reads   bool
	}
	longest := []time.Duration{2 * time.Second, 4 * time.Second, 12 * time.Second}[random.IntN(3)]
	var clients [accident.Places]client
	for i := range clients {
		c := &clients[i]
		c.ttl = max(longest/time.Duration(1+random.IntN(2)), 2*time.Second)
		c.guard = longest + time.Duration(random.IntN(2))*2*time.Second
		c.timeout = []time.Duration{200 * time.Millisecond, 500 * time.Millisecond, c.ttl}[random.IntN(3)]
		c.oneAddress = i > 0 && random.IntN(4) == 0
		c.reads = i == 0 && random.IntN(4) == 0 // The judge allows no second reader.
	}
	name := "mixed"
	for _, c := range clients {
		name += fmt.Sprintf(" (TTL %v, guard %v, timeout %v, one address %v, reader %v)", c.ttl, c.guard, c.timeout, c.oneAddress, c.reads)
	}
	return accident.Team{Name: name, Open: func(site accident.Site, place int) (*accident.Client, error) {
		c := clients[place]
		options := []redlock.Option{guardFor(c.guard), redlock.WithNodeTimeout(c.timeout), redlock.WithKeyPrefix(site.KeyPrefix + "mixed:")}
		open := accident.Redlock(options...)
		if c.reads {
			open = reading(options...)
		}
		if c.oneAddress {
			open = accident.OneAddress(open)
		}
		return open(site, c.ttl)
	}}
}
