package redsync_test

import (
	"testing"
	"testing/synctest"
	"time"

	goredislib "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/goredis/v9"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A driver makes new pools for the nodes.
type driver func(*testing.T, *redlocktest.Cluster) []redis.Pool

var drivers = map[string]driver{
	"redigo": func(t *testing.T, c *redlocktest.Cluster) []redis.Pool { return redigoPools(t, c, c.Dial) },
	"go-redis": func(t *testing.T, c *redlocktest.Cluster) (pools []redis.Pool) {
		for _, addr := range c.NumericAddrs() {
			pools = append(pools, goredis.NewPool(newClient(t, c, goredislib.Options{Addr: addr})))
		}
		return pools
	},
}

// overlapsAfterARestart reports whether a rival gets a mutex that all nodes have forgotten, while it is still valid.
func overlapsAfterARestart(t *testing.T, pools driver, nodes int, expiry time.Duration) (overlaps bool) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, nodes)
		first := locked(t, newRedsyncOn(t, pools(t, c)...), redsync.WithExpiry(expiry))
		for i := range nodes {
			require.NoError(t, c.Node(i).RestartEmpty())
		}

		locked(t, newRedsyncOn(t, pools(t, c)...), redsync.WithExpiry(expiry), redsync.WithTries(100), redsync.WithRetryDelay(time.Second))
		overlaps = time.Until(first.Until()) > 0
	})
	return overlaps
}

func TestAMutexHasTheDefaultGuardUnlessTheVariableIsSet(t *testing.T) {
	for name, pools := range drivers {
		for _, nodes := range []int{1, 3} {
			for _, expiry := range []time.Duration{8 * time.Second, time.Minute} {
				t.Setenv("REDLOCK_NO_GUARD", "")
				assert.False(t, overlapsAfterARestart(t, pools, nodes, expiry), "%s, %d nodes, %v", name, nodes, expiry)
				t.Setenv("REDLOCK_NO_GUARD", "true")
				assert.True(t, overlapsAfterARestart(t, pools, nodes, expiry), "%s, %d nodes, %v, with the variable", name, nodes, expiry)
			}
		}
	}
}

func TestAPoolThatCannotBeGuardedIsRefusedWithTheWayOut(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		wrapped := goredis.NewPool(prefixing{UniversalClient: newClient(t, c, goredislib.Options{Addr: c.NumericAddrs()[0]})})
		err := newRedsyncOn(t, wrapped).NewMutex(job).Lock()
		require.ErrorIs(t, err, redlock.ErrConfig)
		require.ErrorContains(t, err, "REDLOCK_NO_GUARD=true or redlock.WithoutGuard()")
	})
}

func TestTheVariableHoldsForAPoolThatIsAlreadyInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, 1)
		require.NoError(t, c.Node(0).RestartEmpty())
		pools := redigoPools(t, c, c.Dial)
		require.ErrorIs(t, newRedsyncOn(t, pools...).NewMutex(job).TryLock(), redsync.ErrFailed)

		t.Setenv("REDLOCK_NO_GUARD", "true")
		require.NoError(t, newRedsyncOn(t, pools...).NewMutex(job).TryLock())
	})
}
