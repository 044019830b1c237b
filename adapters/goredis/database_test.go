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

func TestAClientWhoseHookSelectsAnotherDatabaseIsRefused(t *testing.T) {
	server, err := servers.For(t).Server()
	require.NoError(t, err)
	if _, err := server.Do("CLIENT", "INFO"); err != nil {
		t.Skip("the server is older than Redis 6.2")
	}

	lockIn := func(database int) error {
		client := redis.NewClient(&redis.Options{
			Addr: server.Addr(), DB: database, PoolSize: 1,
			OnConnect: func(ctx context.Context, c *redis.Conn) error { return c.Select(ctx, 1).Err() },
		})
		defer client.Close()
		onlyConnection := client.Conn()
		require.NoError(t, onlyConnection.Ping(t.Context()).Err())
		defer onlyConnection.Close()

		l, err := goredis.New([]*redis.Client{client}, redlock.WithoutGuard(), redlock.WithNodeTimeout(time.Minute))
		require.NoError(t, err)
		defer l.Close()
		return l.Do(t.Context(), "job", func(context.Context, *redlock.Lock) error { return nil })
	}

	require.ErrorContains(t, lockIn(0), "OnConnect selects another database than its option DB, which is 0")
	require.NoError(t, lockIn(1))
}
