package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func locker(t *testing.T, addr string) *redlock.Locker {
	t.Helper()
	l, err := redlock.New([]string{addr}, redlock.WithNodeTimeout(5*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestAnIdleLockerFollowsTheFailoverThatSentinelsAnnounce(t *testing.T) {
	t.Parallel()
	g, err := servers.For(t).Group("locks", 1, 3, "requirepass HID")
	require.NoError(t, err)
	l := locker(t, "redis+sentinel://:HID@"+strings.Join(servers.Addrs(g.Sentinels), ",")+"/locks/2")
	_, err = l.TryAcquire(t.Context(), "before")
	require.NoError(t, err)
	replica, err := g.Replicas[0].Info()
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := redis.String(g.Sentinels[0].Do("SENTINEL", "FAILOVER", "locks"))
		return err == nil
	}, time.Minute, 100*time.Millisecond)
	require.Eventually(t, func() bool {
		return node.SetOf(l).Nodes[0].Stat().Identity.RunID == replica["run_id"]
	}, time.Minute, 20*time.Millisecond)
	_, err = l.TryAcquire(t.Context(), "after")
	require.NoError(t, err)
}

func TestMistakesAboutSentinelsAreNamedWithoutSecrets(t *testing.T) {
	t.Parallel()
	lab := servers.For(t)
	m, err := lab.Server()
	require.NoError(t, err)
	s, err := lab.Sentinel("locks", m.Addr(), 1, "requirepass HID")
	require.NoError(t, err)
	url := "redis+sentinel://" + s.Addr()
	_, err = locker(t, url+"/locks?sentinel_password=HID").TryAcquire(t.Context(), "a")
	require.NoError(t, err)
	for addr, says := range map[string]string{
		"redis+sentinel://:HID@" + s.Addr() + "/locks": "sentinel_password",
		url + "/locks?sentinel_password=HID2":          "sentinel_password",
		url + "/other?sentinel_password=HID":           "No such master",
		"redis://:HID@" + s.Addr():                     url + "/MASTERNAME",
		"redis+sentinel://" + m.Addr() + "/locks":      "whether it is a Sentinel",
	} {
		l := locker(t, addr)
		_, err := l.TryAcquire(t.Context(), "a")
		require.ErrorContains(t, err, says)
		require.NotContains(t, err.Error(), "HID")
		require.True(t, pool.Permanent(node.SetOf(l).Nodes[0].Stat().Cause), err)
	}
}
