package services

import (
	"fmt"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// An operator may take DBSIZE away, or keep users from the key that the probe for a proxy names.
const (
	renamed      = `rename-command DBSIZE ""`
	denied       = "user default on >" + password + " ~* &* +@all -dbsize"
	ownKeys      = "user default on >" + password + " ~*{a}* ~redlock:guard:* ~redlock:called:* &* +@all"
	ownAndDenied = ownKeys + " -dbsize"
	login        = "requirepass " + password
)

// lockTwoNamesUnderTheRestartGuard needs both things that a sharding proxy is refused.
func lockTwoNamesUnderTheRestartGuard(t *testing.T, addr string) error {
	t.Helper()
	l := lockerAt(t, "redis://:"+password+"@"+addr, redlock.WithRestartGuard(time.Second), redlock.WithTTL(time.Second))
	_, err := l.AcquireAll(t.Context(), []string{"{a}1", "{a}2"}, redlock.WithAutoRenew(false))
	return err
}

func TestAServerWithoutDBSIZEIsNoProxy(t *testing.T) {
	for _, settings := range [][]string{{login, renamed}, {login, denied}, {login, renamed, ownKeys}} {
		t.Run(fmt.Sprint(settings), func(t *testing.T) {
			t.Parallel()
			server, err := servers.For(t).Server(settings...)
			require.NoError(t, err)
			require.NoError(t, lockTwoNamesUnderTheRestartGuard(t, server.Addr()))

			cluster, err := servers.For(t).Cluster(3, 0, settings...)
			require.NoError(t, err)
			for _, shard := range cluster.Shards {
				require.NoError(t, lockTwoNamesUnderTheRestartGuard(t, shard.Master.Addr()), "a cluster")
			}
		})
	}
}

func TestNoACLHidesAnEnvoy(t *testing.T) {
	for _, acl := range []string{denied, ownKeys, ownAndDenied} {
		t.Run(acl, func(t *testing.T) {
			t.Parallel()
			server, err := servers.For(t).Server(login, acl)
			require.NoError(t, err)
			envoy := &mock{info: envoyInfo, unknown: []string{"DBSIZE"}}
			require.ErrorContains(t, lockTwoNamesUnderTheRestartGuard(t, envoy.start(t, []*servers.Server{server})), "proxy")
		})
	}
}

func TestAProxyThatClaimsNoClusterIsNotAskedForASlotMap(t *testing.T) {
	t.Parallel()
	cluster, err := servers.For(t).Cluster(1, 0, login)
	require.NoError(t, err)
	// Valkey has server_mode in place of redis_mode.
	standalone := map[string]string{"redis_mode": "standalone", "server_mode": "standalone", "cluster_enabled": "0"}
	proxy := &mock{info: standalone, unknown: []string{"DBSIZE"}}
	behind := cluster.Shards[0].Master
	l := lockerAt(t, "redis://:"+password+"@"+proxy.start(t, []*servers.Server{behind}))
	_, err = behind.Do("CONFIG", "RESETSTAT")
	require.NoError(t, err)
	hold(t, l, "job")
	stats, err := redis.String(behind.Do("INFO", "commandstats"))
	require.NoError(t, err)
	require.NotContains(t, stats, "cmdstat_cluster")
}
