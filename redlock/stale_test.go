package redlock_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

// staleConn is a connection that a router may have forgotten. Its client notices at the next write.
type staleConn struct {
	net.Conn
	stale func() bool
	write func(conn net.Conn, p []byte) (int, error)
}

func (c staleConn) Write(p []byte) (int, error) {
	if c.stale() {
		return c.write(c.Conn, slices.Clone(p))
	}
	return c.Conn.Write(p)
}

func (c staleConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.stale() {
		return 0, syscall.ECONNRESET
	}
	return n, err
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
				l := newLocker(t, c, redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
					conn, err := c.Dial(ctx, network, addr)
					opened := epoch.Load()
					return staleConn{conn, func() bool { return epoch.Load() != opened }, write}, err
				}))
				forget := func() {
					time.Sleep(time.Second)
					synctest.Wait()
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
		l := newLocker(t, c, redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := c.Dial(ctx, network, addr)
			opened := epoch.Load()
			return staleConn{conn, func() bool { return epoch.Load() != opened }, net.Conn.Write}, err
		}))
		k := acquired(t, l, job)
		c.Node(0).Stop()
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(time.Second)
		synctest.Wait()
		epoch.Add(1)
		require.NoError(t, k.Release(t.Context()))
	})
}
