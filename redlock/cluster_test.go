package redlock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

func TestWaitingAndSeveralNamesOnACluster(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(3, 0)
	require.NoError(t, err)
	connect := func() *redlock.Locker {
		l, err := redlock.New(c.Addrs()[:1], redlock.WithoutGuard(), redlock.WithNodeTimeout(10*time.Second), redlock.WithTTL(time.Hour),
			redlock.WithRetryDelay(time.Hour, time.Hour), redlock.WithMaxWait(time.Minute))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, l.Close()) })
		return l
	}
	holder, waiter := connect(), connect()

	for shard, name := range []string{"b", "c", "a"} {
		k, err := holder.Acquire(t.Context(), name)
		require.NoError(t, err)
		woken := make(chan error, 1)
		go func() { _, err := waiter.Acquire(t.Context(), name); woken <- err }()
		require.Eventually(t, func() bool {
			master := c.Shards[shard].Master
			queues, _ := redis.Strings(master.Do("KEYS", "redlock:queue:*"))
			channels, _ := redis.Strings(master.Do("PUBSUB", "CHANNELS"))
			return len(queues) == 1 && len(channels) == 1
		}, time.Minute, 10*time.Millisecond, "the waiter queues and listens at the name's own shard")
		require.NoError(t, k.Release(t.Context()))
		require.NoError(t, <-woken)
	}

	_, err = holder.AcquireAll(t.Context(), []string{"account:1", "account:2"})
	require.ErrorContains(t, err, `"{account}:1", "{account}:2"`)
	_, err = holder.AcquireAll(t.Context(), []string{"{account}:1", "{account}:2"}, redlock.WithFencing(true))
	require.NoError(t, err)
	require.Zero(t, holder.CleanupsPending())
}

func TestAMovingSlotIsNoOutage(t *testing.T) {
	nothing := func(context.Context, *redlock.Lock) error { return nil }
	for name, do := range map[string]func(context.Context, *redlock.Locker) error{
		"lock":   func(ctx context.Context, l *redlock.Locker) error { return l.Do(ctx, "job", nothing) },
		"permit": func(ctx context.Context, l *redlock.Locker) error { return semaphore.Do(ctx, l, "job", 1, nothing) },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := harness.NewCluster(t, 1)
			l := harness.NewLocker(t, c, redlock.WithOutageTolerance(time.Second))
			require.NoError(t, do(t.Context(), l))
			c.Node(0).SetError("TRYAGAIN Multiple keys request during rehashing of slot", "EVALSHA")
			done := make(chan error, 1)
			go func() { done <- do(t.Context(), l) }()
			time.Sleep(20 * time.Second)
			require.Empty(t, done, name)
			c.Node(0).SetError("")
			require.NoError(t, <-done, name)
		})
	}
}

func TestNamesInDifferentSlotsFailAtOnceInEveryWording(t *testing.T) {
	for _, reply := range []string{"CROSSSLOT Keys in request", "ERR CROSSSLOT Keys in request"} {
		synctest.Test(t, func(t *testing.T) {
			c := harness.NewCluster(t, 1)
			c.Node(0).SetError(reply, "EVALSHA")
			began := time.Now()
			_, err := harness.NewLocker(t, c).AcquireAll(t.Context(), []string{"a", "b"})
			require.ErrorContains(t, err, "common hash tag")
			require.Zero(t, time.Since(began), reply)
		})
	}
}
