package redlock_test

import (
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
)

// goingStale makes a router forget the open connections whenever epoch changes. Their client
// notices at the next write, which goes to write instead.
func goingStale(dial dialFunc, epoch *atomic.Int32, write func(net.Conn, []byte) (int, error)) redlock.Option {
	return withHooks(dial, func(c *hookedConn, _ string) {
		opened := epoch.Load()
		c.write = func(p []byte) (int, error) {
			if epoch.Load() != opened {
				return write(c.Conn, slices.Clone(p))
			}
			return c.Conn.Write(p)
		}
		c.read = func(p []byte) (int, error) {
			n, err := c.Conn.Read(p)
			if epoch.Load() != opened {
				return 0, syscall.ECONNRESET
			}
			return n, err
		}
	})
}

func TestAStaleConnectionCostsNoOperation(t *testing.T) {
	for name, write := range map[string]func(net.Conn, []byte) (int, error){
		"reset":               func(net.Conn, []byte) (int, error) { return 0, syscall.ECONNRESET },
		"dropped in silence":  func(_ net.Conn, p []byte) (int, error) { return len(p), nil },
		"executed, and reset": net.Conn.Write,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				var epoch atomic.Int32
				l := newLocker(t, c, goingStale(c.Dial, &epoch, write))
				forget := func() {
					synctest.Sleep(time.Second)
					epoch.Add(1)
				}
				k := acquired(t, l, job)
				forget()
				require.NoError(t, k.Renew(t.Context()))
				forget()
				require.NoError(t, k.Release(t.Context()))
				forget()
				requireFree(t, c, job)
				k = acquired(t, l, job)
				require.NoError(t, k.Release(t.Context()))
				time.Sleep(time.Second)
				requireFree(t, c, job)
			})
		})
	}
}

func TestAReleaseThatIsSentTwiceToARestartedServerIsNoLoss(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		var epoch atomic.Int32
		l := newLocker(t, c, goingStale(c.Dial, &epoch, net.Conn.Write))
		k := acquired(t, l, job)
		c.Node(0).Stop()
		require.NoError(t, c.Node(0).Restart())
		synctest.Sleep(time.Second)
		epoch.Add(1)
		require.NoError(t, k.Release(t.Context()))
	})
}

// Node 1 grants the first attempt, which is repeated because the connection to node 0 is reset. Node 1
// has lost the release script, so it executes the second attempt before the release of the first.
func TestARepeatedAttemptIsNotRefusedForTheKeyOfTheFirst(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		c.Node(2).Stop()
		var epoch atomic.Int32
		l := newLocker(t, c, withHooks(c.Dial, func(conn *hookedConn, addr string) {
			opened := epoch.Load()
			conn.write = func(p []byte) (int, error) {
				if addr == c.Addrs()[0] && epoch.Load() != opened {
					time.Sleep(50 * time.Millisecond) // until the other node has granted
					return 0, syscall.ECONNRESET
				}
				return conn.Conn.Write(p)
			}
		}))
		c.Node(1).FlushScripts()
		c.Node(1).SetReplyDelay(10 * time.Millisecond)
		time.Sleep(time.Second)
		epoch.Add(1)

		requireHolders(t, c, acquired(t, l, job), 2)
	})
}

// Only the failover guard extends a timeout by what connecting usually takes.
func TestASlowConnectInThePastDoesNotProlongASingleAttempt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const timeout = redlock.DefaultNodeTimeout
		c := newCluster(t, 1)
		tap := harness.NewWiretap(c)
		tap.OnDial(func(string) error { time.Sleep(3 * timeout); return nil })
		l := coldLocker(t, c, redlock.WithDialer(tap.Dial))
		k, err := l.Acquire(t.Context(), job)
		require.NoError(t, err)
		require.NoError(t, k.Release(t.Context()))
		time.Sleep(5 * time.Second)

		require.NoError(t, c.Node(0).Restart())
		synctest.Wait()
		require.LessOrEqual(t, harness.Took(func() { _, err = l.TryAcquire(t.Context(), job) }), 2*timeout)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		time.Sleep(5 * time.Second) // for the last connection
	})
}
