package goredis_test

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/internal/testkit/nameserver"
)

func TestTheDefaultDialerDoesNotWaitForALookupThatHangs(t *testing.T) {
	nameserver.Stuck(t)
	for name, connect := range map[string]func(addr string) redis.UniversalClient{
		"a server": func(addr string) redis.UniversalClient { return redis.NewClient(&redis.Options{Addr: addr}) },
		"TLS": func(addr string) redis.UniversalClient {
			return redis.NewClient(&redis.Options{Addr: addr, TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12}})
		},
		"a cluster": func(addr string) redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
		},
		"Sentinels": func(addr string) redis.UniversalClient {
			return goredis.NewFailoverClient(&redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{addr}})
		},
	} {
		addr, reached := nameserver.Listen(t)
		client := connect(addr)
		l, err := goredis.New([]redis.UniversalClient{client})
		require.NoError(t, err)
		_, err = l.Acquire(reached, "job")
		require.NoError(t, l.Close())
		require.NoError(t, client.Close())
		require.ErrorIs(t, err, context.Canceled, name)
	}
}
