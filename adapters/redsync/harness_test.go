package redsync_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	redigolib "github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const job = "job"

// bubble runs a test in virtual time, on nodes of its own.
func bubble(t *testing.T, nodes int, body func(t *testing.T, c *redlocktest.Cluster)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { body(t, redlocktest.StartPiped(t, nodes)) })
}

// newRedsync makes a Redsync on redigo pools, whose connections are up already.
func newRedsync(t *testing.T, c *redlocktest.Cluster) *redsync.Redsync {
	t.Helper()
	return newRedsyncOn(t, redigoPools(t, c, c.Dial)...)
}

func newRedsyncOn(t *testing.T, pools ...redis.Pool) *redsync.Redsync {
	t.Helper()
	return warmed(t, redsync.New(pools...))
}

// newUnguardedOn is newRedsyncOn for pools on which no guard can work.
func newUnguardedOn(t *testing.T, pools ...redis.Pool) *redsync.Redsync {
	t.Helper()
	return warmed(t, redsync.NewWithOptions(pools, redlock.WithoutGuard()))
}

func warmed(t *testing.T, rs *redsync.Redsync) *redsync.Redsync {
	t.Helper()
	t.Cleanup(func() { assert.NoError(t, rs.Close()) })
	warm := rs.NewMutex("warm-up")
	if warm.TryLock() == nil {
		_, err := warm.Unlock()
		require.NoError(t, err)
	}
	synctest.Wait()
	return rs
}

type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

func redigoPools(t *testing.T, c *redlocktest.Cluster, dial dialFunc) []redis.Pool {
	t.Helper()
	return redigoPoolsWith(t, c, dial, func(*redigolib.Pool) {})
}

// redigoPoolsWith makes pools with settings of the test's own.
func redigoPoolsWith(t *testing.T, c *redlocktest.Cluster, dial dialFunc, set func(*redigolib.Pool)) []redis.Pool {
	t.Helper()
	var pools []redis.Pool
	for _, addr := range c.Addrs() {
		p := &redigolib.Pool{MaxIdle: 3, DialContext: func(ctx context.Context) (redigolib.Conn, error) {
			return redigolib.DialContext(ctx, "tcp", addr, redigolib.DialContextFunc(dial))
		}}
		t.Cleanup(func() { assert.NoError(t, p.Close()) })
		set(p)
		pools = append(pools, redigo.NewPool(p))
	}
	return pools
}

// locked makes a mutex and locks it.
func locked(t *testing.T, rs *redsync.Redsync, options ...redsync.Option) *redsync.Mutex {
	t.Helper()
	m := rs.NewMutex(job, options...)
	require.NoError(t, m.Lock())
	synctest.Wait()
	return m
}

// timed returns how long f takes.
func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func requireFree(t *testing.T, c *redlocktest.Cluster) {
	t.Helper()
	synctest.Wait()
	require.Empty(t, c.Holders(job))
}

// preparing returns a pool of the first node whose Dial passes each connection through prepare.
func preparing(t *testing.T, c *redlocktest.Cluster, prepare func(redigolib.Conn) (redigolib.Conn, error)) redis.Pool {
	t.Helper()
	return redigoPoolsWith(t, c, c.Dial, func(p *redigolib.Pool) {
		dial := p.DialContext
		p.DialContext = func(ctx context.Context) (redigolib.Conn, error) {
			conn, err := dial(ctx)
			if err != nil {
				return nil, err
			}
			return prepare(conn)
		}
	})[0]
}
