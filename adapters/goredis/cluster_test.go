package goredis_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

func TestAClientOfAClusterReachesEveryShard(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(3, 0)
	require.NoError(t, err)
	const down = "down:6379"
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == down {
			return nil, errors.New("the server is down")
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	for name, client := range map[string]redis.UniversalClient{
		"of one member":            redis.NewClient(&redis.Options{Addr: c.Addrs()[0]}),
		"of all members":           redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs()}),
		"whose first seed is down": redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{down, c.Addrs()[1]}, Dialer: dial}),
	} {
		t.Run(name, func(t *testing.T) {
			defer client.Close()
			l, err := goredis.New([]redis.UniversalClient{client}, redlock.WithNodeTimeout(5*time.Second), redlock.WithoutGuard())
			require.NoError(t, err)
			defer l.Close()
			for _, key := range []string{"a", "b", "c"} { // one on each shard
				k, err := l.TryAcquire(t.Context(), key)
				require.NoError(t, err)
				require.NoError(t, k.Release(t.Context()))
			}

			guarded, err := goredis.New([]redis.UniversalClient{client}, redlock.WithNodeTimeout(5*time.Second),
				redlock.WithKeyPrefix("{locks}:"), redlock.WithFailoverGuard(time.Hour))
			require.NoError(t, err)
			defer guarded.Close()
			_, err = guarded.TryAcquire(t.Context(), "job")
			var failed *redlock.QuorumError
			require.ErrorAs(t, err, &failed)
			require.Positive(t, failed.Pause, "the members have named a master, whose first pause has begun: %v", err)
		})
	}
}

func TestNewClientGivesEachMemberItsAddressAndLogin(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(2, 0)
	require.NoError(t, err)
	for _, g := range c.Shards {
		_, err := g.Master.Do("CONFIG", "SET", "requirepass", "for "+g.Master.Addr())
		require.NoError(t, err)
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"Seed.example:1"}, NewClient: func(o *redis.Options) *redis.Client {
		if o.Addr == "Seed.example:1" {
			o.Addr = c.Addrs()[0]
		}
		o.Addr = strings.Replace(o.Addr, "seed.example", "127.0.0.1", 1)
		o.Password = "for " + o.Addr
		return redis.NewClient(o)
	}})
	defer client.Close()
	l, err := goredis.New([]*redis.ClusterClient{client}, redlock.WithNodeTimeout(5*time.Second), redlock.WithoutGuard())
	require.NoError(t, err)
	defer l.Close()
	for _, key := range []string{"a", "b"} { // one on each shard
		_, err := l.TryAcquire(t.Context(), key)
		require.NoError(t, err)
	}
}

func TestAClientThatNewClientSharesStaysOpen(t *testing.T) {
	t.Parallel()
	shared := redis.NewClient(&redis.Options{Addr: "member:1"})
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"member:1"}, NewClient: func(*redis.Options) *redis.Client { return shared }})
	defer client.Close()
	_, err := goredis.Node(client, 1)
	require.NoError(t, err)
	require.NoError(t, shared.Close(), "it was still open")
}
