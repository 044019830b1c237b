package pool_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/poolhooks"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
)

// The server takes all slots for its own, as a master does that has not heard of a slot's move.
func TestAProofCoversOnlyTheSlotsThatMostMembersName(t *testing.T) {
	t.Parallel()
	cluster, err := servers.For(t).Cluster(1, 0)
	require.NoError(t, err)
	addr := cluster.Shards[0].Master.Addr()

	named := slots.NewSet(func(slot int) bool { return slot != slots.Of("moved") })
	elect := func(context.Context, string) (poolhooks.Verdict, error) {
		return poolhooks.Verdict{Answer: connpolicy.Vouched, Slots: named}, nil
	}
	config := pool.Config{Address: addr, Timeout: time.Minute, FailoverGuard: time.Hour, Clock: clock.System(), Logger: slog.New(slog.DiscardHandler)}
	config.Hooks.Locate = func(context.Context, string) (poolhooks.Destination, error) {
		return poolhooks.Destination{Ways: []topology.Way{{Endpoint: addr}}, Elect: elect}, nil
	}
	p, err := pool.New(config)
	require.NoError(t, err)
	defer func() { assert.NoError(t, p.Close()) }()

	sent := func(script *scripts.Call) pool.Sent {
		results := make(chan pool.Result, 1)
		p.Start(pool.Call{Script: script, Began: config.Clock.Elapsed(), To: pool.ReceiverFunc(func(_ int, r pool.Result) { results <- r })})
		return (<-results).Sent
	}
	for key, want := range map[string]pool.Sent{"kept": pool.Answered, "moved": pool.Never} {
		assert.Equal(t, want, sent(scripts.Acquire([]string{key}, "token", time.Hour, scripts.Fencing{})), key)
		assert.Equal(t, want, sent(scripts.Renew([]string{key}, "token", time.Hour, scripts.Fencing{})), key)
	}

	// The server has refused "kept" for its first pause, and might have for that slot alone.
	assert.Zero(t, p.Readiness(0).Pause)
}
