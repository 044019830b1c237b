package goredis_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// overlapsAfterARestart reports whether a rival gets a lock that all nodes have forgotten, while it is still valid.
func overlapsAfterARestart(t *testing.T, nodes int, opts ...redlock.Option) (overlaps bool) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, nodes)
		acquire := func() *redlock.Lock {
			l, err := goredis.New(clients(t, c, func(o *redis.Options) { o.Dialer = c.Dial }), opts...)
			require.NoError(t, err)
			t.Cleanup(func() { assert.NoError(t, l.Close()) })
			k, err := l.Acquire(t.Context(), "job", redlock.WithAutoRenew(false))
			require.NoError(t, err)
			return k
		}

		first := acquire()
		for i := range nodes {
			require.NoError(t, c.Node(i).RestartEmpty())
		}
		acquire()
		overlaps = first.Validity() > 0
	})
	return overlaps
}

func TestALockerOfClientsHasTheDefaultGuard(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		assert.False(t, overlapsAfterARestart(t, nodes), "%d nodes", nodes)
		assert.True(t, overlapsAfterARestart(t, nodes, redlock.WithoutGuard()), "%d nodes, without a guard", nodes)
	}
}

func TestOneClientThatCanFailOverGivesAListTheFailoverGuard(t *testing.T) {
	failover := &redis.FailoverOptions{MasterName: "locks", SentinelAddrs: []string{"127.0.0.1:3"}}
	for name, test := range map[string]struct {
		third redis.UniversalClient
		want  time.Duration
	}{
		"plain":               {redis.NewClient(&redis.Options{Addr: "127.0.0.1:3"}), 0},
		"failover client":     {redis.NewFailoverClient(failover), redlock.DefaultTTL},
		"our failover client": {goredis.NewFailoverClient(failover), redlock.DefaultTTL},
		"cluster":             {redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:3"}}), redlock.DefaultTTL},
	} {
		all := []redis.UniversalClient{test.third}
		for port := 1; port <= 2; port++ {
			all = append(all, redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + strconv.Itoa(port)}))
		}

		l, err := goredis.New(all) // Nothing connects.
		require.NoError(t, err, name)
		assert.Equal(t, test.want, node.SetOf(l).Node.FailoverGuard, name)

		require.NoError(t, l.Close())
		for _, client := range all {
			require.NoError(t, client.Close())
		}
	}
}
