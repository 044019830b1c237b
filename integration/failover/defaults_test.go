package failover

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// defaultGuard is the length of the default failover guard for the default TTL. A contest takes from
// it for how long it must watch.
const defaultGuard = redlock.DefaultTTL + 4*time.Second

func TestClientsWithNoOptionKeepOneHolderThroughALossyFailover(t *testing.T) {
	if sentinelSetup(t) != accident.Network {
		t.Skip("needs a network that can be cut")
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, setup := range []accident.Setup{accident.Network, accident.GuardedCluster} {
		wg.Go(func() { t.Run(string(setup), func(t *testing.T) { playWithNoOption(t, setup) }) })
	}
}

func playWithNoOption(t *testing.T, setup accident.Setup) {
	rig, err := accident.NewRig(servers.For(t), setup)
	require.NoError(t, err)
	defer func() { assert.NoError(t, rig.Close()) }()
	contest := accident.NewContest(rig, defaultGuard, withOnly(), withOnly(redlock.WithoutGuard()))
	defer contest.Close()

	// The control's lock can run out before a slow election ends, and such a round shows nothing.
	for range 3 {
		outcomes, err := contest.Play(t.Context(), accident.Step{Accident: accident.StrandedHolder()})
		require.NoError(t, err)
		guarded, control := outcomes[0], outcomes[1]
		t.Logf("with no option: %+v; without a guard: %+v", guarded, control)
		require.Zero(t, guarded.TwoHolders)
		require.Greater(t, guarded.Grants, 1, "no rival has got a lock")
		if control.TwoHolders > 0 {
			return
		}
	}
	t.Error("clients without a guard had one holder too, so the accident proves nothing")
}

// withOnly returns a team that locks with Do. Its Lockers have only the given options, and the dialer
// by which the rig cuts them off.
func withOnly(opts ...redlock.Option) accident.Library {
	return func(site accident.Site, _ time.Duration) (*accident.Client, error) {
		l, err := redlock.New([]string{site.URL()}, slices.Concat(opts, []redlock.Option{redlock.WithDialer(site.Dial)})...)
		if err != nil {
			return nil, err
		}
		try := func(ctx context.Context, name string) (*accident.Hold, error) {
			return do(ctx, l, name, redlock.WithMaxWait(ttl/4))
		}
		return &accident.Client{Try: try, Close: func() { _ = l.Close() }}, nil
	}
}
