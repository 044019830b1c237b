// Package integration_test runs the library against real nodes.
package integration_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/redlock"
)

// eventually bounds how long nodes and library may take to notice that a
// fault is over, on a busy machine.
const eventually = 20 * time.Second

func newLocker(t *testing.T, c *nodes.Cluster, opts ...redlock.Option) *redlock.Locker {
	t.Helper()
	if c.TLSConfig() != nil {
		opts = append(opts, redlock.WithTLSConfig(c.TLSConfig()))
	}
	// A healthy node may be slow on a busy machine. A test about slow nodes has a timeout of its own.
	opts = append([]redlock.Option{redlock.WithNodeTimeout(2 * time.Second)}, opts...)
	l, err := redlock.New(c.URLs(), opts...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })
	return l
}

// requireNoKeys waits until no node that can be asked holds a key.
func requireNoKeys(t *testing.T, ns ...*nodes.Node) {
	t.Helper()
	for _, n := range ns {
		var keys []string
		require.Eventually(t, func() bool {
			found, err := redis.Strings(n.Do("KEYS", "*")) // a busy node may reply too late
			keys = found
			return err == nil && len(keys) == 0
		}, eventually, 10*time.Millisecond, "%s still holds %v", n, &keys)
	}
}

func TestAMinorityThatHangsCostsNothing(t *testing.T) {
	t.Parallel()
	for hung := range 3 {
		t.Run(fmt.Sprintf("%d hung", hung), func(t *testing.T) {
			c := nodes.Start(t, 5)
			const nodeTimeout = 20 * time.Second // whoever waited for a hung node would show
			l := newLocker(t, c, redlock.WithNodeTimeout(nodeTimeout), redlock.WithTTL(time.Minute))
			for i := range hung {
				c.Node(i).Pause()
			}
			start := time.Now()
			k, err := l.TryAcquire(t.Context(), "job") // the very first call
			require.NoError(t, err)
			require.NoError(t, k.Renew(t.Context()))
			require.NoError(t, k.Release(t.Context()))
			assert.Less(t, time.Since(start), nodeTimeout/2)
			for i := range hung {
				c.Node(i).Resume()
			}
			requireNoKeys(t, c.Nodes()...)
		})
	}
}

func TestAnAttemptThatIsCancelledMidwayReturnsAtOnceAndIsUndone(t *testing.T) {
	t.Parallel()
	c := nodes.Start(t, 5)
	c.Require(nodes.Pausing)
	const nodeTimeout = 20 * time.Second // far more than a busy machine adds
	l := newLocker(t, c, redlock.WithNodeTimeout(nodeTimeout), redlock.WithTTL(time.Minute))
	k, err := l.TryAcquire(t.Context(), "warm-up")
	require.NoError(t, err)
	require.NoError(t, k.Release(t.Context()))
	for i := range 3 {
		c.Node(i).Pause() // the other two grant
	}

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	start := time.Now()
	_, err = l.Acquire(ctx, "job")
	took := time.Since(start)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	assert.Less(t, took, nodeTimeout/2)

	for i := range 3 {
		c.Node(i).Resume() // and execute what they have in their buffers
	}
	requireNoKeys(t, c.Nodes()...)
}

func TestATimedOutAcquireThatANodeExecutesLaterIsUndone(t *testing.T) {
	t.Parallel()
	c := nodes.Start(t, 5)
	c.Require(nodes.Pausing)
	l := newLocker(t, c, redlock.WithTTL(time.Minute))
	k, err := l.Acquire(t.Context(), "warm-up") // so that the nodes get commands, and not new connections
	require.NoError(t, err)
	require.NoError(t, k.Release(t.Context()))
	for i := range 3 {
		c.Node(i).Pause()
	}
	_, err = l.TryAcquire(t.Context(), "job")
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	for i := range 3 {
		c.Node(i).Resume()
	}
	requireNoKeys(t, c.Nodes()...)
	// The old bytes come late, if at all: look again, after everything has
	// settled.
	k, err = l.Acquire(t.Context(), "job")
	require.NoError(t, err)
	require.NoError(t, k.Release(t.Context()))
	requireNoKeys(t, c.Nodes()...)
}
