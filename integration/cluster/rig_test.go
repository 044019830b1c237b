package cluster_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	shards   = 3
	patience = 30 * time.Second
	poll     = 10 * time.Millisecond
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, goleak.IgnoreCurrent()) }

// start returns a cluster whose members are too patient to fail over because the machine is busy.
func start(t *testing.T, replicas int) *servers.Cluster {
	t.Helper()
	c, err := servers.For(t).Cluster(shards, replicas, "cluster-require-full-coverage no", "cluster-replica-validity-factor 0")
	require.NoError(t, err)
	suspectAfter(t, 10*time.Second, c.Shards...)
	return c
}

func suspectAfter(t *testing.T, d time.Duration, groups ...*servers.Group) {
	t.Helper()
	for _, g := range groups {
		for _, s := range append([]*servers.Server{g.Master}, g.Replicas...) {
			do(t, s, "CONFIG", "SET", "cluster-node-timeout", d.Milliseconds())
		}
	}
}

func do(t *testing.T, s *servers.Server, command string, args ...any) any {
	t.Helper()
	reply, err := s.Do(command, args...)
	require.NoError(t, err)
	return reply
}

func id(t *testing.T, s *servers.Server) string {
	t.Helper()
	return fmt.Sprintf("%s", do(t, s, "CLUSTER", "MYID"))
}

// slotOn returns the slot at an index among those with which a shard starts.
func slotOn(shard, index int) int { return shard*slots.Count/shards + index }

// nameIn returns a name in the slot. It has no hash tag, so its side keys need renaming.
func nameIn(slot int, stem string) string {
	for i := 0; ; i++ {
		if name := fmt.Sprint(stem, i); slots.Of(name) == slot {
			return name
		}
	}
}

// open returns a Locker without a guard.
func open(t *testing.T, timeout time.Duration, addrs ...string) *redlock.Locker {
	t.Helper()
	l, err := redlock.New(addrs, redlock.WithoutGuard(), redlock.WithNodeTimeout(timeout), redlock.WithTTL(5*time.Minute),
		redlock.WithKeyPrefix(""), redlock.WithFencing(true))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })
	return l
}

func hold(t *testing.T, l *redlock.Locker, name string, opts ...redlock.LockOption) *redlock.Lock {
	t.Helper()
	k, err := l.Acquire(t.Context(), name, append(opts, redlock.WithMaxWait(patience))...)
	require.NoError(t, err)
	return k
}

func awaitPromotion(t *testing.T, s *servers.Server) {
	t.Helper()
	require.Eventually(t, func() bool {
		fields, err := s.Info()
		return err == nil && fields["role"] == "master"
	}, patience, poll)
}

func awaitReplication(t *testing.T, g *servers.Group, key string) {
	t.Helper()
	require.Eventually(t, func() bool {
		keys, _ := redis.Strings(g.Replicas[0].Do("KEYS", key))
		return len(keys) == 1
	}, patience, poll)
}

func migrate(t *testing.T, from, to *servers.Server, keys ...any) {
	t.Helper()
	host, port, err := net.SplitHostPort(to.Addr())
	require.NoError(t, err)
	require.Equal(t, "OK", do(t, from, "MIGRATE", append([]any{host, port, "", 0, patience.Milliseconds(), "KEYS"}, keys...)...))
}
