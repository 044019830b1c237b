package integration_test

import (
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/redlock"
)

// The waiter would retry by itself only after an hour, and no node times out, so it must be woken.
func TestALockIsHandedOverBesideAFrozenNode(t *testing.T) {
	t.Parallel()
	c := nodes.Start(t, 5)
	patient := []redlock.Option{
		redlock.WithTTL(time.Hour), redlock.WithRetryDelay(time.Hour, time.Hour), redlock.WithNodeTimeout(2 * eventually),
	}
	holder, waiter := newLocker(t, c, patient...), newLocker(t, c, patient...)
	lock, err := holder.Acquire(t.Context(), "report")
	require.NoError(t, err)

	for _, frozen := range c.Nodes() {
		type outcome struct {
			lock *redlock.Lock
			err  error
		}
		got := make(chan outcome, 1)
		go func() {
			next, err := waiter.Acquire(t.Context(), "report", redlock.WithMaxWait(eventually))
			got <- outcome{next, err}
		}()
		requireOnAllNodes(t, c, "redlock:queue:report")

		frozen.Pause()
		require.NoError(t, lock.Release(t.Context()))
		next := <-got
		frozen.Resume()
		require.NoError(t, next.err, "beside %s", frozen)

		lock = next.lock
		holder, waiter = waiter, holder
	}
	require.NoError(t, lock.Release(t.Context()))
	requireNoKeys(t, c.Nodes()...)
}

func requireOnAllNodes(t *testing.T, c *nodes.Cluster, key string) {
	t.Helper()
	for _, n := range c.Nodes() {
		require.Eventually(t, func() bool {
			exists, err := redis.Bool(n.Do("EXISTS", key))
			return err == nil && exists
		}, eventually, 10*time.Millisecond, "%s lacks %s", n, key)
	}
}
