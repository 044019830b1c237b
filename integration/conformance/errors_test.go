package conformance_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	redigolib "github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	ours "github.com/redquorum/go-redlock/adapters/redsync"
	ourredis "github.com/redquorum/go-redlock/adapters/redsync/redis"
	ourredigo "github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// withEachDefaultGuard runs a test in virtual time on one node and on three, with a mutex of a
// connected adapter that has no option.
func withEachDefaultGuard(t *testing.T, test func(t *testing.T, c *redlocktest.Cluster, m *ours.Mutex)) {
	t.Helper()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := redlocktest.StartPiped(t, size)
				var pools []ourredis.Pool
				for _, addr := range c.Addrs() {
					pools = append(pools, ourredigo.NewPool(&redigolib.Pool{DialContext: func(ctx context.Context) (redigolib.Conn, error) {
						return redigolib.DialContext(ctx, "tcp", addr, redigolib.DialContextFunc(c.Dial))
					}}))
				}
				rs := ours.New(pools...)
				defer rs.Close()
				require.NoError(t, warmUp(rs.NewMutex("warm")))
				test(t, c, rs.NewMutex("job"))
			})
		})
	}
}

// Programs take ErrFailed for a reason to try again later.
func TestAPauseMatchesErrFailed(t *testing.T) {
	withEachDefaultGuard(t, func(t *testing.T, c *redlocktest.Cluster, m *ours.Mutex) {
		for i := range c.Len() {
			require.NoError(t, c.Node(i).RestartEmpty())
		}
		time.Sleep(time.Second) // for the adapter to see that its connections have ended

		for _, err := range []error{m.TryLock(), m.Lock()} {
			require.ErrorIs(t, err, ours.ErrFailed)
			require.ErrorAs(t, err, new(*ours.RedisError))
			require.NotErrorAs(t, err, new(*ours.ErrTaken))
			require.ErrorContains(t, err, "the pause ends by itself")
		}
		time.Sleep(18 * time.Second)
		require.NoError(t, m.TryLock())
	})
}

// Programs look for the words of the drivers' timeouts.
func TestATimeoutSaysIOTimeout(t *testing.T) {
	withEachDefaultGuard(t, func(t *testing.T, c *redlocktest.Cluster, m *ours.Mutex) {
		require.NoError(t, m.Lock())
		for i := range c.Len() {
			c.Node(i).Hang()
			defer c.Node(i).Resume()
		}

		_, extended := m.Extend()
		_, unlocked := m.Unlock()
		for _, err := range []error{extended, unlocked, m.TryLock(), m.Lock()} {
			require.ErrorContains(t, err, "i/o timeout")
			require.ErrorAs(t, err, new(*ours.RedisError))
		}
	})
}
