package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

func TestAClusterIsOneNode(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(3, 0)
	require.NoError(t, err)
	on := func(addrs ...string) *redlock.Locker {
		l, err := redlock.New(addrs, redlock.WithFencing(true), redlock.WithNodeTimeout(5*time.Second))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
		return l
	}

	t.Run("any member serves any name", func(t *testing.T) {
		holder, rival := on(c.Addrs()[0]), on(c.Addrs()[1])
		for _, name := range []string{"a", "b", "c", "{a}b", "a{}", "}{"} {
			k, err := holder.TryAcquire(t.Context(), name)
			require.NoError(t, err)
			_, err = rival.TryAcquire(t.Context(), name)
			require.ErrorIs(t, err, redlock.ErrTaken)
			require.NoError(t, k.Renew(t.Context()))
			require.NoError(t, k.Release(t.Context()))
			next, err := rival.TryAcquire(t.Context(), name)
			require.NoError(t, err)
			require.Greater(t, next.FencingToken(), k.FencingToken())
		}
	})

	t.Run("its members have one vote together", func(t *testing.T) {
		_, err := on(c.Addrs()...).Acquire(t.Context(), "job")
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.ErrorContains(t, err, "the same Redis Cluster")
	})
}
