package goredis_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

func TestAFailoverClientLeavesAHungSentinel(t *testing.T) {
	t.Parallel()
	lab := servers.For(t)
	master, err := lab.Server()
	require.NoError(t, err)
	sentinels := make([]*servers.Server, 3)
	for i := range sentinels {
		sentinels[i], err = lab.Sentinel("locks", master.Addr(), 2)
		require.NoError(t, err)
	}
	// As with the defaults, go-redis waits longer for a Sentinel than the Locker for a connection.
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "locks", SentinelAddrs: servers.Addrs(sentinels), ReadTimeout: time.Second, MaxRetries: -1,
	})
	defer client.Close()
	require.NoError(t, client.Ping(t.Context()).Err())
	var chosen *servers.Server
	require.NoError(t, servers.Await("the client to subscribe at a Sentinel", func() (bool, error) {
		for _, s := range sentinels {
			if clients, _ := s.Do("CLIENT", "LIST"); strings.Contains(fmt.Sprintf("%s", clients), "flags=P") {
				chosen = s
			}
		}
		return chosen != nil, nil
	}))
	require.NoError(t, chosen.Freeze())

	l, err := goredis.New([]*redis.Client{client}, redlock.WithNodeTimeout(150*time.Millisecond), redlock.WithOutageTolerance(30*time.Second))
	require.NoError(t, err)
	defer l.Close()
	_, err = l.Acquire(t.Context(), "job")
	require.NoError(t, err)
}

func TestOneDialOfAFailoverClientOutlastsItsDeadlineButNotClose(t *testing.T) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "locks"})
	defer client.Close()
	client.Options().Dialer = func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	synctest.Test(t, func(t *testing.T) {
		node, err := goredis.Node(client, 1)
		require.NoError(t, err)
		dial := func(parent context.Context) time.Duration {
			ctx, cancel := context.WithTimeout(parent, time.Second)
			defer cancel()
			began := time.Now()
			_, _ = node.Dial(ctx, "tcp", "master-1:6379")
			return time.Since(began)
		}
		first := make(chan time.Duration)
		go func() { first <- dial(t.Context()) }()
		synctest.Wait()
		require.Equal(t, time.Second, dial(t.Context()))
		require.Equal(t, 2*time.Minute, <-first)

		closed, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		require.Equal(t, time.Millisecond, dial(closed))
	})
}
