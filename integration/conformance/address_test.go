package conformance_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	ours "github.com/redquorum/go-redlock/adapters/redsync"
	ourredis "github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// requireExclusion locks through the pool of an address, and sees that a Locker there is kept out.
func requireExclusion(t *testing.T, address string, opts ...redlock.Option) {
	t.Helper()
	opts = append(opts, redlock.WithoutGuard(), redlock.WithNodeTimeout(10*time.Second))
	rs := ours.NewWithOptions([]ourredis.Pool{ours.NewAddressPool(address)}, opts...)
	t.Cleanup(func() { assert.NoError(t, rs.Close()) })
	rival, err := redlock.New([]string{address}, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, rival.Close()) })

	for _, name := range []string{"a", "b", "c"} { // On a cluster, each is in another shard.
		m := rs.NewMutex(name, ours.WithExpiry(10*time.Minute))
		require.NoError(t, m.Lock())
		_, err = rival.TryAcquire(t.Context(), name)
		require.ErrorIs(t, err, redlock.ErrTaken)
		_, err = m.Unlock()
		require.NoError(t, err)
	}
}

func TestAnAddressPoolReachesEveryKindOfNode(t *testing.T) {
	t.Run("TLS and a password", func(t *testing.T) {
		c := nodes.Start(t, 1, nodes.WithTLS(), nodes.WithACL("locker", "p:ss, word", "~*", "&*", "+@all"))
		requireExclusion(t, c.URLs()[0], redlock.WithTLSConfig(c.TLSConfig()))
	})
	t.Run("Sentinels", func(t *testing.T) {
		g, err := servers.For(t).Group("locks", 0, 3)
		require.NoError(t, err)
		requireExclusion(t, "redis+sentinel://"+strings.Join(servers.Addrs(g.Sentinels), ",")+"/locks")
	})
	t.Run("a cluster", func(t *testing.T) {
		c, err := servers.For(t).Cluster(3, 0, "cluster-node-timeout 30000")
		require.NoError(t, err)
		requireExclusion(t, "redis+cluster://"+strings.Join(c.Addrs(), ","))
	})
}
