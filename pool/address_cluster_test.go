package pool_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

func TestAClusterURLIsOneAddressOfAList(t *testing.T) {
	t.Parallel()
	addrs, err := pool.SplitAddresses("rediss+cluster://:p,w@a, b:1,[::1],rediss+cluster://a,b:1,[::1]/0,rediss://a?addr=b:1&addr=[::1],d:1")
	require.NoError(t, err)
	require.Len(t, addrs, 4)
	for _, addr := range addrs[:3] {
		a, err := pool.ParseAddress(addr)
		require.NoError(t, err)
		require.Equal(t, "rediss+cluster://a:6379,b:1,[::1]:6379", a.String())
		require.Equal(t, []string{"b:1", "[::1]:6379"}, pool.Config{Address: addr}.Spares())
	}
}

func TestIndependentServersAreNoCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, "redis+cluster://fake:1,fake:2", withDialer(serve(t, new(fake)).dial))
		err := r.call(t, acquire("key", "token")).Err
		require.ErrorContains(t, err, "no Redis Cluster")
		require.True(t, pool.Permanent(err))
	})
}

func FuzzClusterURL(f *testing.F) {
	f.Add("me:pw@a,b:1,[::1%25lo]/0?addr=c")
	f.Fuzz(func(t *testing.T, rest string) {
		c := pool.Config{Address: "redis+cluster://" + rest}
		if a, err := pool.ParseAddress(c.Address); err == nil {
			a.User = "" // it would be read as the password
			require.Equal(t, c.Spares(), pool.Config{Address: a.String()}.Spares())
		}
	})
}
