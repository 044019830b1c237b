package compat_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/redquorum/go-redlock/redlock"
)

var shared = redlock.WithShared(true)

// locker has the options of a peer. Readers run in this process, because a peer must compile without them.
func (r rollout) locker(t *testing.T) *redlock.Locker {
	t.Helper()
	l, err := redlock.New(r.nodes.Addrs(), redlock.WithTTL(time.Hour), redlock.WithRetryDelay(time.Hour, time.Hour),
		redlock.WithNodeTimeout(20*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })
	return l
}

func (r rollout) read(t *testing.T, l *redlock.Locker) *redlock.Lock {
	t.Helper()
	k, err := l.TryAcquire(t.Context(), t.Name(), shared)
	require.NoError(t, err)
	r.awaitKey(t, r.nodes.Len())
	return k
}

func (r rollout) testReaders(t *testing.T) {
	l, writer := r.locker(t), startPeer(t, r.from, r.nodes)
	for _, reader := range []*redlock.Lock{r.read(t, l), r.read(t, l)} {
		writer.send("try", t.Name())
		refusal := writer.receive()
		require.True(t, refusal.Taken, "%+v", refusal)
		require.NoError(t, reader.Release(t.Context()))
	}
	r.awaitKey(t, 0)
	writer.must("try", t.Name())
	_, err := l.TryAcquire(t.Context(), t.Name(), shared)
	require.ErrorIs(t, err, redlock.ErrTaken)
	writer.must("renew", t.Name())
}

func (r rollout) testReadersWaiting(t *testing.T) {
	l, writer := r.locker(t), startPeer(t, r.from, r.nodes)
	reader := r.read(t, l)
	r.connect(t, writer, "writer")
	writer.send("wait", t.Name())
	r.awaitQueue(t, 1)
	require.NoError(t, reader.Release(t.Context()))
	require.Empty(t, writer.receive().Error)

	// The earlier version wakes one waiter, who must let the other in.
	var readers errgroup.Group
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, l := range []*redlock.Locker{l, r.locker(t)} {
		readers.Go(func() error {
			_, err := l.Acquire(ctx, t.Name(), shared)
			return err
		})
	}
	r.awaitQueue(t, 2)
	writer.must("release", t.Name())
	require.NoError(t, readers.Wait())
}
