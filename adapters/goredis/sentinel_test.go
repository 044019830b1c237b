package goredis_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// group is a master, its replica and a Sentinel.
type group struct {
	client     *redis.Client // a failover client
	replica    *redis.Client
	sentinel   *redis.SentinelClient
	killMaster func() error
}

// startGroup starts the servers. The client's user has all rights, changed by the ACL rule.
func startGroup(t *testing.T, rule string) group {
	t.Helper()
	g, err := servers.For(t).Group("locks", 1, 1, "user app on >secret ~* &* +@all "+rule)
	require.NoError(t, err)
	sentinels := redis.NewSentinelClient(&redis.Options{Addr: g.Sentinels[0].Addr()})
	t.Cleanup(func() { require.NoError(t, sentinels.Close()) })

	client := redis.NewFailoverClient(&redis.FailoverOptions{Username: "app", Password: "secret", MasterName: "locks", SentinelAddrs: []string{g.Sentinels[0].Addr()}})
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	promoted := redis.NewClient(&redis.Options{Addr: g.Replicas[0].Addr()})
	t.Cleanup(func() { require.NoError(t, promoted.Close()) })
	return group{client, promoted, sentinels, g.Master.Kill}
}

// In a planned failover the old master accepts writes for some ten seconds more.
func TestAJobKeepsItsLockThroughAPlannedFailover(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"+info", "-info"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, rule)
			l, err := goredis.New([]*redis.Client{g.client}, redlock.WithNodeTimeout(3*time.Second), redlock.WithoutGuard())
			require.NoError(t, err)
			defer l.Close()
			require.NoError(t, l.Do(t.Context(), "invoices", func(ctx context.Context, lock *redlock.Lock) error {
				require.Eventually(t, func() bool {
					return g.replica.Exists(ctx, "invoices").Val() == 1 && g.sentinel.Failover(ctx, "locks").Err() == nil
				}, time.Minute, 50*time.Millisecond)
				require.Eventually(t, func() bool {
					return g.client.ConfigGet(ctx, "port").Val()["port"] == g.replica.ConfigGet(ctx, "port").Val()["port"]
				}, time.Minute, 50*time.Millisecond, "the client moves")
				time.Sleep(time.Second) // the documented bound
				next, err := l.TryAcquire(ctx, "next")
				require.NoError(t, err)
				require.Equal(t, next.Token(), g.replica.Get(ctx, "next").Val())
				return lock.Renew(ctx)
			}))
		})
	}
}

func TestANodeBehindSentinelsFollowsAFailover(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "+info")
	l, err := goredis.New([]redis.UniversalClient{g.client}, redlock.WithOutageTolerance(time.Minute), redlock.WithNodeTimeout(10*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	k, err := l.Acquire(t.Context(), "before")
	require.NoError(t, err)
	require.NoError(t, k.Release(t.Context()))

	require.NoError(t, g.killMaster())
	k, err = l.Acquire(t.Context(), "after")
	require.NoError(t, err)
	require.Equal(t, k.Token(), g.replica.Get(t.Context(), "after").Val())
	require.NoError(t, k.Release(t.Context()))
}
