package sim_test

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	usualPause    = 18 * time.Second
	promotedPause = 38 * time.Second
)

// A service is a master and its replica behind one address. Its first pause is over.
type service struct {
	t         *testing.T
	pair      *sim.Pair
	old, next *sim.Node
	clients   int
}

// newService must be called inside a bubble.
func newService(t *testing.T) *service {
	t.Helper()
	cluster := sim.NewCluster(1, 1)
	cluster.SetSteady()
	cluster.Prepare()
	v := &service{t: t, pair: cluster.NewPair(0), old: cluster.Node(0)}
	v.next = v.pair.Other()
	v.pair.Show()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // Packets are still on their way.
	return v
}

// A view is where the address leads one client. As with DNS, a change leaves open connections alone.
type view struct {
	mu sync.Mutex
	to *sim.Node
}

func (w *view) lead(to *sim.Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.to = to
}

func (w *view) node() *sim.Node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to
}

// client returns a Locker with the default guard, whose address leads to a server.
func (v *service) client(to *sim.Node, options ...redlock.Option) (*redlock.Locker, *view) {
	w := &view{to: to}
	v.clients++
	return lockerVia(v.t, v.clients, w.node, options...), w
}

// lockerVia returns a Locker with the default guard and one address, which leads where next says.
func lockerVia(t *testing.T, client int, next func() *sim.Node, options ...redlock.Option) *redlock.Locker {
	t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return next().Dial(ctx, client) }
	l, err := redlock.New([]string{"redis.test:6379"}, append(options, silent, redlock.WithDialer(dial))...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func (v *service) hold(l *redlock.Locker, options ...redlock.LockOption) *redlock.Lock {
	v.t.Helper()
	k, err := l.Acquire(v.t.Context(), siteLock, options...)
	require.NoError(v.t, err)
	return k
}

// pauseOf returns for how long a Locker has to wait for a free lock.
func (v *service) pauseOf(l *redlock.Locker) time.Duration {
	v.t.Helper()
	began := time.Now()
	require.NoError(v.t, l.Do(v.t.Context(), "free", func(context.Context, *redlock.Lock) error { return nil }, redlock.WithOutageTolerance(time.Second)))
	return time.Since(began).Round(time.Second)
}

// contend tries for the lock until it has it, or the time is up. The holder must not be valid by then.
func (v *service) contend(rival *redlock.Locker, holder *redlock.Lock, limit time.Duration) (won bool) {
	v.t.Helper()
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		if _, err := rival.TryAcquire(v.t.Context(), siteLock); err == nil {
			require.Zero(v.t, holder.Validity(), "two holders")
			return true
		}
	}
	return false
}
