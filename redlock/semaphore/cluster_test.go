package semaphore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// A release that finds a waiter in the permit's own queue offers that permit to nobody else. Only on a
// cluster can that queue be on a server which cannot call the waiter, while the semaphore's is not.
func TestAWaiterThatCannotBeCalledStaysOutOfThePermitsOwnQueue(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(3, 0)
	require.NoError(t, err)
	const name = "s" // Its permit and its queue are on different shards.
	ofPermit, ofSemaphore := c.Shards[2].Master, c.Shards[1].Master
	hasQueue := func(server *servers.Server) bool {
		queues, err := redis.Strings(server.Do("KEYS", "redlock:queue:*"))
		return assert.NoError(t, err) && len(queues) > 0
	}
	newLocker := func() *redlock.Locker {
		l, err := redlock.New(c.Addrs()[:1], redlock.WithoutGuard(), redlock.WithNodeTimeout(time.Minute), redlock.WithTTL(time.Hour))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, l.Close()) })
		return l
	}
	_, err = semaphore.Acquire(t.Context(), newLocker(), name, 1)
	require.NoError(t, err)

	waitWhile := func(check func()) {
		ctx, cancel := context.WithCancel(t.Context())
		var waiter sync.WaitGroup
		defer waiter.Wait()
		defer cancel()
		l := newLocker()
		waiter.Go(func() {
			_, err := semaphore.Acquire(ctx, l, name, 1)
			assert.ErrorIs(t, err, context.Canceled)
		})
		require.Eventually(t, func() bool { return hasQueue(ofSemaphore) }, time.Minute, 10*time.Millisecond)
		check()
	}

	_, err = ofPermit.Do("ACL", "SETUSER", "default", "-subscribe")
	require.NoError(t, err)
	waitWhile(func() {
		time.Sleep(3 * time.Second) // A waiter joins again many times meanwhile.
		assert.False(t, hasQueue(ofPermit))
	})

	_, err = ofPermit.Do("ACL", "SETUSER", "default", "+subscribe")
	require.NoError(t, err)
	waitWhile(func() {
		assert.Eventually(t, func() bool { return hasQueue(ofPermit) }, time.Minute, 10*time.Millisecond)
	})
}
