package redsync_test

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	far      = 2                     // the node that is distant, or hangs
	farTrip  = 40 * time.Millisecond // its round trip
	longIdle = 11 * time.Second      // after which a connection is replaced before it is used
)

// A program is a Redsync whose connections can end as they do when a process exits.
type program struct {
	*redsync.Redsync
	exit         context.CancelFunc
	farWriteTime *atomic.Int64 // how long each write to the far node takes
}

// An exitingConn writes nothing once its program has exited. What it has written still arrives.
type exitingConn struct {
	net.Conn
	exited    func() error
	writeTime *atomic.Int64
}

func (c exitingConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(c.writeTime.Load()))
	if c.exited() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func startProgram(t *testing.T, c *redlocktest.Cluster, opts ...redlock.Option) program {
	t.Helper()
	running, exit := context.WithCancel(t.Context())
	writeTimes := make([]atomic.Int64, len(c.Addrs()))
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := c.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return exitingConn{conn, running.Err, &writeTimes[slices.Index(c.Addrs(), addr)]}, nil
	}
	rs := redsync.NewWithOptions(redigoPools(t, c, dial), opts...)
	t.Cleanup(func() { assert.NoError(t, rs.Close()) })
	return program{rs, exit, &writeTimes[far]}
}

// holding returns a mutex that all nodes have had for so long that their connections are idle.
func (p program) holding(t *testing.T, name string) *redsync.Mutex {
	t.Helper()
	m := p.NewMutex(name, redsync.WithExpiry(time.Minute))
	require.NoError(t, m.Lock())
	time.Sleep(longIdle)
	return m
}

func unlock(t *testing.T, m *redsync.Mutex) {
	t.Helper()
	_, err := m.Unlock()
	assert.NoError(t, err)
}

func TestAProgramMayExitAsSoonAsUnlockOrAFailedTryReturns(t *testing.T) {
	for name, run := range map[string]func(t *testing.T, c *redlocktest.Cluster, p program){
		"alone": func(t *testing.T, _ *redlocktest.Cluster, p program) { unlock(t, p.holding(t, job)) },
		"beside another Unlock": func(t *testing.T, _ *redlocktest.Cluster, p program) {
			other, m := p.holding(t, "other"), p.holding(t, job)
			go unlock(t, other)
			time.Sleep(time.Millisecond)
			unlock(t, m)
		},
		"after a try whose rollback needs a new connection": func(t *testing.T, c *redlocktest.Cluster, p program) {
			unlock(t, p.holding(t, job))
			for i := range far {
				c.Node(i).Set(job, "another's", 500*time.Millisecond)
				c.Node(i).SetReplyDelay(100 * time.Millisecond)
			}
			time.AfterFunc(90*time.Millisecond, c.Node(far).DropConnections)
			require.Error(t, p.NewMutex(job).TryLock())
		},
		"after the node has hung and recovered": func(t *testing.T, c *redlocktest.Cluster, p program) {
			m := p.holding(t, job)
			c.Node(far).Hang()
			unlock(t, m)
			c.Node(far).Resume()
			c.Node(far).SetReplyDelay(time.Millisecond)
			time.Sleep(time.Second)
			unlock(t, p.holding(t, job))
		},
		"after the node has hung for longer than the cleanup lasts": func(t *testing.T, c *redlocktest.Cluster, p program) {
			m := p.holding(t, job)
			c.Node(far).Hang()
			c.Node(far).DropConnections()
			time.Sleep(time.Millisecond)
			unlock(t, m)
			time.Sleep(5 * time.Minute)
			c.Node(far).Resume()
			time.Sleep(2 * time.Second)
			unlock(t, p.holding(t, job))
		},
		"with a release that is refused at first": func(t *testing.T, c *redlocktest.Cluster, p program) {
			c.Node(far).SetReplyDelay(time.Millisecond)
			m := p.NewMutex(job)
			require.NoError(t, m.Lock())
			time.Sleep(100 * time.Millisecond)
			c.Node(far).FlushScripts()
			unlock(t, m)
		},
		"after a call whose context had ended": func(t *testing.T, _ *redlocktest.Cluster, p program) {
			m := p.holding(t, job)
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			require.Error(t, p.NewMutex("other").LockContext(ended))
			unlock(t, m)
		},
		"after the reply to a grant was lost": func(t *testing.T, c *redlocktest.Cluster, p program) {
			unlock(t, p.holding(t, job))
			time.AfterFunc(farTrip/2, c.Node(far).DropConnections)
			unlock(t, p.holding(t, job))
		},
		"after a short deadline": func(t *testing.T, _ *redlocktest.Cluster, p program) {
			other, m := p.holding(t, "other"), p.holding(t, job)
			short, cancel := context.WithTimeout(t.Context(), farTrip/2)
			defer cancel()
			_, err := other.UnlockContext(short)
			require.NoError(t, err)
			time.Sleep(longIdle)
			unlock(t, m)
		},
		"while the grant is in flight, and a goroutine writes": func(t *testing.T, _ *redlocktest.Cluster, p program) {
			unlock(t, p.holding(t, job))
			for i := range 10 {
				require.NoError(t, p.NewMutex(strconv.Itoa(i), redsync.WithExpiry(500*time.Millisecond)).Lock())
			}
			p.farWriteTime.Store(int64(time.Millisecond))
			m := p.NewMutex(job)
			require.NoError(t, m.Lock())
			time.Sleep(farTrip / 4)
			unlock(t, m)
		},
		"by the value of another process": func(t *testing.T, c *redlocktest.Cluster, p program) {
			unlock(t, p.NewMutex(job, redsync.WithValue(startProgram(t, c).holding(t, job).Value())))
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
				c.Node(far).SetReplyDelay(farTrip)
				p := startProgram(t, c)
				run(t, c, p)
				p.exit()
				time.Sleep(time.Second)
				requireFree(t, c)
			})
		})
	}
}

// delaysOf locks and unlocks for ten seconds, and returns how long each Unlock took that did not return at once.
func delaysOf(t *testing.T, m *redsync.Mutex) (delays []time.Duration) {
	t.Helper()
	for range 200 {
		if took := timed(func() { unlock(t, m) }); took > 0 {
			delays = append(delays, took)
		}
		require.NoError(t, m.Lock())
		time.Sleep(50 * time.Millisecond)
	}
	return delays
}

func TestADistantOrHungNodeDelaysOneUnlock(t *testing.T) {
	for name, test := range map[string]struct {
		fault func(*redlocktest.Node)
		limit time.Duration
	}{
		"distant": {func(n *redlocktest.Node) { n.SetReplyDelay(farTrip) }, 3 * farTrip},
		"hung":    {(*redlocktest.Node).Hang, 500 * time.Millisecond},
		"hung while connecting": {func(n *redlocktest.Node) {
			n.Hang()
			n.DropConnections()
		}, 500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
				m := startProgram(t, c, redlock.WithNodeTimeout(8*time.Second)).holding(t, job)
				test.fault(c.Node(far))
				time.Sleep(time.Millisecond)
				delays := delaysOf(t, m)
				require.Len(t, delays, 1)
				require.Less(t, delays[0], test.limit)
			})
		})
	}
}

// Under the failover guard, such a node holds every acquisition back.
func TestANodeThatAcceptsNoNewConnectionsDelaysNoBusyCaller(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		var full atomic.Bool
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			if full.Load() && addr == c.Addrs()[far] {
				<-ctx.Done()
			}
			return c.Dial(ctx, network, addr)
		}
		rs := redsync.NewWithOptions(redigoPools(t, c, dial), redlock.WithFailoverGuard(10*time.Second))
		defer func() { require.NoError(t, rs.Close()) }()
		m := rs.NewMutex(job, redsync.WithTries(250))
		require.NoError(t, m.Lock())
		delaysOf(t, m)
		full.Store(true)
		require.Empty(t, delaysOf(t, m))
	})
}

func TestANodeThatWasNeverReachedDelaysNoUnlock(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		c.Node(far).Hang()
		m := startProgram(t, c).NewMutex(job)
		require.NoError(t, m.Lock())
		require.Empty(t, delaysOf(t, m))
	})
}

func TestAHungNodeCostsAllLocksThatItHasGrantedHalfASecondTogether(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		p := startProgram(t, c)
		mutexes := []*redsync.Mutex{p.holding(t, "a"), p.holding(t, "b"), p.holding(t, "c"), p.holding(t, "d")}
		c.Node(far).Hang()
		c.Node(far).DropConnections()
		time.Sleep(time.Millisecond)
		began := time.Now()
		var beside sync.WaitGroup
		beside.Go(func() { unlock(t, mutexes[0]) })
		for _, m := range mutexes[1:] {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			_, err := m.UnlockContext(ctx)
			cancel()
			require.NoError(t, err)
		}
		beside.Wait()
		require.Less(t, time.Since(began), 500*time.Millisecond)
	})
}

func TestAFailedTryDoesNotWaitForANodeThatNeverHadItsKey(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		c.Node(far).SetReplyDelay(farTrip)
		p := startProgram(t, c)
		p.holding(t, job)
		require.Less(t, timed(func() { require.Error(t, p.NewMutex(job).TryLock()) }), time.Millisecond)
	})
}

func TestTheContextBoundsTheWaitForAHungNodeAndTheNextCallDoesNotWait(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		m := startProgram(t, c).holding(t, job)
		c.Node(far).Hang()
		c.Node(far).DropConnections()
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Millisecond)
		defer cancel()
		took := timed(func() {
			_, err := m.UnlockContext(ctx)
			require.NoError(t, err)
		})
		require.InDelta(t, 150*time.Millisecond, took, float64(time.Millisecond))
		require.NoError(t, m.Lock())
		require.Empty(t, delaysOf(t, m))
	})
}
