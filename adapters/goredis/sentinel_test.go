package goredis_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/redlock"
)

// server starts a redis-server and returns its port and what kills it.
func server(t *testing.T, port string, args ...string) (kill func()) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "redis-server", append(args, "--port", port, "--bind", "127.0.0.1", "--dir", t.TempDir())...)
	require.NoError(t, cmd.Start())
	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // says that it was killed
	}
	t.Cleanup(kill)
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port})
	require.Eventually(t, func() bool { return client.Ping(t.Context()).Err() == nil }, time.Minute, 10*time.Millisecond)
	require.NoError(t, client.Close())
	return kill
}

// freePorts returns different ports below those that the system gives to outgoing connections.
func freePorts(t *testing.T, n int) (ports []string) {
	t.Helper()
	for len(ports) < n {
		port := strconv.Itoa(10_000 + rand.N(10_000))
		if l, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			defer func() { require.NoError(t, l.Close()) }() // when all are drawn
			ports = append(ports, port)
		}
	}
	return ports
}

// group is a master, its replica and a Sentinel.
type group struct {
	client     *redis.Client // a failover client
	replica    *redis.Client
	sentinel   *redis.SentinelClient
	killMaster func()
}

// startGroup starts the servers. The client's user has all rights, changed by the ACL rule.
func startGroup(t *testing.T, rule string) group {
	t.Helper()
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("there is no redis-server: ", err)
	}
	ports := freePorts(t, 3)
	master, replica, sentinel := ports[0], ports[1], ports[2]
	settings := []string{"--save", "", "--repl-diskless-sync-delay", "0", "--user", "app", "on", ">secret", "~*", "&*", "+@all", rule}
	kill := server(t, master, settings...)
	server(t, replica, append(settings, "--replicaof", "127.0.0.1 "+master)...)
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil,
		"sentinel monitor locks 127.0.0.1 %s 1\nsentinel down-after-milliseconds locks 2000\nsentinel failover-timeout locks 2000\n", master), 0o600))
	server(t, sentinel, config, "--sentinel")
	sentinels := redis.NewSentinelClient(&redis.Options{Addr: "127.0.0.1:" + sentinel})
	t.Cleanup(func() { require.NoError(t, sentinels.Close()) })
	require.Eventually(t, func() bool {
		replicas, err := sentinels.Replicas(t.Context(), "locks").Result()
		return err == nil && len(replicas) == 1 && replicas[0]["master-link-status"] == "ok"
	}, time.Minute, 100*time.Millisecond, "the sentinel knows the replica")

	client := redis.NewFailoverClient(&redis.FailoverOptions{Username: "app", Password: "secret", MasterName: "locks", SentinelAddrs: []string{"127.0.0.1:" + sentinel}})
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	promoted := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + replica})
	t.Cleanup(func() { require.NoError(t, promoted.Close()) })
	return group{client, promoted, sentinels, kill}
}

// In a planned failover the old master accepts writes for some ten seconds more.
func TestAJobKeepsItsLockThroughAPlannedFailover(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"+info", "-info"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, rule)
			l, err := goredis.New([]*redis.Client{g.client}, redlock.WithNodeTimeout(3*time.Second))
			require.NoError(t, err)
			defer l.Close()
			require.NoError(t, l.Do(t.Context(), "invoices", func(ctx context.Context, lock *redlock.Lock) error {
				require.Eventually(t, func() bool {
					return g.replica.Exists(ctx, "invoices").Val() == 1 && g.sentinel.Failover(ctx, "locks").Err() == nil
				}, time.Minute, 50*time.Millisecond)
				require.Eventually(t, func() bool {
					return g.client.ConfigGet(ctx, "port").Val()["port"] == g.replica.ConfigGet(ctx, "port").Val()["port"]
				}, time.Minute, 50*time.Millisecond, "the client moves")
				time.Sleep(time.Second) // the documented bound
				next, err := l.TryAcquire(ctx, "next")
				require.NoError(t, err)
				require.Equal(t, next.Token(), g.replica.Get(ctx, "next").Val())
				return lock.Renew(ctx)
			}))
		})
	}
}

func TestANodeBehindSentinelsFollowsAFailover(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "+info")
	l, err := goredis.New([]redis.UniversalClient{g.client}, redlock.WithOutageTolerance(time.Minute), redlock.WithNodeTimeout(10*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	k, err := l.Acquire(t.Context(), "before")
	require.NoError(t, err)
	require.NoError(t, k.Release(t.Context()))

	g.killMaster()
	k, err = l.Acquire(t.Context(), "after")
	require.NoError(t, err)
	require.Equal(t, k.Token(), g.replica.Get(t.Context(), "after").Val())
	require.NoError(t, k.Release(t.Context()))
}
