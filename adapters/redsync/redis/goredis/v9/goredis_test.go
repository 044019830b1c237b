package goredis_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	adapter "github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/adapters/redsync"
	redsyncredis "github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/goredis/v9"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

func TestAMutexAsksTheSentinelsOfFailoverOptions(t *testing.T) {
	g, err := servers.For(t).Group("locks", 0, 1)
	require.NoError(t, err)
	client := adapter.NewFailoverClient(&redis.FailoverOptions{MasterName: "locks", SentinelAddrs: servers.Addrs(g.Sentinels)})
	defer client.Close()
	p := goredis.NewPool(client)
	node, err := p.Node(1)
	require.NoError(t, err)
	require.Contains(t, node.Address, "redis+sentinel://")

	rs := redsync.NewWithOptions([]redsyncredis.Pool{p}, redlock.WithoutGuard())
	defer rs.Close()
	m := rs.NewMutex("job", redsync.WithExpiry(time.Hour))
	require.NoError(t, m.Lock())
	conn, err := p.Get(t.Context())
	require.NoError(t, err)
	value, err := conn.Get("job")
	require.NoError(t, err)
	require.Equal(t, m.Value(), value)
}
