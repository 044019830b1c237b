package redsync_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func onAddresses(t *testing.T, c *redlocktest.Cluster, opts ...redlock.Option) *redsync.Redsync {
	t.Helper()
	var pools []redis.Pool
	for _, addr := range c.Addrs() {
		pools = append(pools, redsync.NewAddressPool(addr))
	}
	rs := redsync.NewWithOptions(pools, append(opts, redlock.WithDialer(c.Dial))...)
	t.Cleanup(func() { assert.NoError(t, rs.Close()) })
	return rs
}

func TestAMutexOnAddressesExcludesOneOnAnotherDriver(t *testing.T) {
	bubble(t, 4, func(t *testing.T, c *redlocktest.Cluster) {
		m := locked(t, onAddresses(t, c))
		other := newRedsync(t, c).NewMutex(job)
		require.ErrorAs(t, other.TryLock(), new(*redsync.ErrTaken))
		_, err := m.Unlock()
		require.NoError(t, err)
		requireFree(t, c)
	})
}

func TestTheGuardsWorkOnAddresses(t *testing.T) {
	for name, guard := range map[string]func(time.Duration) redlock.Option{
		"restart": redlock.WithRestartGuard, "failover": redlock.WithFailoverGuard,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
				locked(t, onAddresses(t, c, guard(8*time.Second)), redsync.WithTries(150))
				require.NoError(t, c.Node(0).RestartEmpty())
				require.ErrorIs(t, onAddresses(t, c, guard(8*time.Second)).NewMutex("other").TryLock(), pool.ErrRestarted)
			})
		})
	}
}

func TestABadAddressIsRefusedWithoutItsPassword(t *testing.T) {
	for _, address := range []string{"", "http://:hunter2@a.invalid", "redis://:hunter2@a.invalid,redis://b.invalid"} {
		p := redsync.NewAddressPool(address)
		err := redsync.New(p).NewMutex(job).Lock()
		require.ErrorIs(t, err, redlock.ErrConfig, address)
		assert.NotContains(t, fmt.Sprintf("%v %+v %#v %s", err, p, p, p), "hunter2")
	}
}

func TestAnAddressPoolHandsOutNoConnections(t *testing.T) {
	_, err := redsync.NewAddressPool("a.invalid:6379").Get(t.Context())
	require.ErrorIs(t, err, errors.ErrUnsupported)
}
