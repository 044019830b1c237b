package integration_test

import (
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func TestReadersAndRedsyncOrSetNXExcludeEachOther(t *testing.T) {
	t.Parallel()
	c := nodes.Start(t, 1)
	l, peer := newLocker(t, c, redlock.WithTTL(time.Minute)), newRedsync(t, c)
	for name, write := range map[string]func(name string) bool{
		"redsync": func(name string) bool { return peer.NewMutex(name, redsync.WithExpiry(time.Minute)).TryLock() == nil },
		"SET NX": func(name string) bool {
			reply, err := c.Node(0).Do("SET", name, "token", "NX")
			require.NoError(t, err)
			return reply != nil
		},
	} {
		var readers []*redlock.Lock
		for range 2 {
			k, err := l.TryAcquire(t.Context(), name, redlock.WithShared(true))
			require.NoError(t, err)
			readers = append(readers, k)
		}
		for _, k := range readers {
			require.False(t, write(name), name)
			require.NoError(t, k.Release(t.Context()))
		}
		require.True(t, write(name), name)
		_, err := l.TryAcquire(t.Context(), name, redlock.WithShared(true))
		require.ErrorIs(t, err, redlock.ErrTaken, name)
	}
}

func TestAnACLWithoutTheListOfReadersRefusesThemForGoodAndLeavesNoKey(t *testing.T) {
	t.Parallel()
	server, err := servers.For(t).Server("user locker on >secret ~job ~redlock:queue:* ~redlock:called:* allchannels +@all")
	require.NoError(t, err)
	l, err := redlock.New([]string{"redis://locker:secret@" + server.Addr()}, redlock.WithTTL(time.Hour),
		redlock.WithoutGuard(), redlock.WithNodeTimeout(20*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })

	_, err = l.Acquire(t.Context(), "job", redlock.WithShared(true))
	t.Log(err)
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	require.ErrorContains(t, err, "NOPERM")
	require.True(t, pool.Permanent(err))
	keys, err := server.Do("KEYS", "*")
	require.NoError(t, err)
	require.Empty(t, keys)

	_, err = l.TryAcquire(t.Context(), "job")
	require.NoError(t, err, "a writer needs no further permission")
}
