// Package integration_test runs the library against real nodes.
package integration_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock"
)

// eventually bounds how long nodes and library may take to notice that a
// fault is over, on a busy machine.
const eventually = 20 * time.Second

// newLocker returns a Locker that has a guard only if an option sets one, so new nodes grant at once.
func newLocker(t *testing.T, c *nodes.Cluster, opts ...redlock.Option) *redlock.Locker {
	t.Helper()
	return newGuardedLocker(t, c, append([]redlock.Option{redlock.WithoutGuard()}, opts...)...)
}

// newGuardedLocker is like newLocker, but leaves the default guard on.
func newGuardedLocker(t *testing.T, c *nodes.Cluster, opts ...redlock.Option) *redlock.Locker {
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

// requireNoKeys waits until no node that can be asked holds a key, apart from the guard's marker.
func requireNoKeys(t *testing.T, ns ...*nodes.Node) {
	t.Helper()
	for _, n := range ns {
		var keys []string
		require.Eventually(t, func() bool {
			found, err := redis.Strings(n.Do("KEYS", "*")) // a busy node may reply too late
			keys = slices.DeleteFunc(found, scripts.IsGuardMarker)
			return err == nil && len(keys) == 0
		}, eventually, 10*time.Millisecond, "%s still holds %v", n, &keys)
	}
}
