package pool_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	errWrongPass = redis.Error("WRONGPASS invalid username-password pair or user is disabled.")
	errNoAuth    = redis.Error("NOAUTH Authentication required.")
	errLoading   = redis.Error("LOADING Redis is loading the dataset in memory")
)

// An outage is a pool whose attempts to connect fail as a test says. It is also the pool's log.
type outage struct {
	slog.Handler
	rig     *rig
	monitor monitor

	mu     sync.Mutex // mu guards the fields below.
	causes []error    // The attempts fail with these in turn, or succeed if there are none.
	dials  int
	logged []error // logged has the cause of each "node failed".
}

// startOutage returns a pool that has just failed with cause.
func startOutage(t *testing.T, cause error) (*outage, *redlocktest.Node) {
	t.Helper()
	cluster := redlocktest.StartPiped(t, 1)
	o := &outage{Handler: slog.DiscardHandler, causes: []error{cause}}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		o.mu.Lock()
		defer o.mu.Unlock()
		if len(o.causes) == 0 {
			return cluster.Dial(ctx, network, address)
		}
		o.dials++
		return nil, fmt.Errorf("from port %d: %w", o.dials, o.causes[o.dials%len(o.causes)])
	}

	o.rig = newRig(t, cluster.Addrs()[0], withDialer(dial), withLogger(slog.New(o)), withMonitor(o.monitor.tell))
	require.Error(t, o.rig.call(t, renew()).Err)
	return o, cluster.Node(0)
}

func (*outage) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelWarn }

func (o *outage) Handle(_ context.Context, r slog.Record) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for a := range r.Attrs {
		if err, ok := a.Value.Any().(error); ok && r.Message == "node failed" {
			o.logged = append(o.logged, err)
		}
	}
	return nil
}

// pass lets time go by with the given causes, and returns all that have been logged so far.
func (o *outage) pass(d time.Duration, causes ...error) []error {
	o.mu.Lock()
	o.causes = causes
	o.mu.Unlock()

	synctest.Sleep(d)

	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.logged)
}

func TestTheLogFollowsTheKindOfACauseButTheMonitorDoesNot(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ first, next error }{
		{syscall.ECONNREFUSED, errWrongPass},
		{pool.ErrTimeout, tls.RecordHeaderError{Msg: "no TLS"}},
		{errLoading, errNoAuth},
		{errNoAuth, errWrongPass},
	} {
		synctest.Test(t, func(t *testing.T) {
			o, _ := startOutage(t, c.first)
			require.Len(t, o.pass(time.Minute, c.first), 1, "another port is no other cause")
			require.Len(t, o.pass(9*time.Second, c.next), 1, "the first cause may yet return")

			logged := o.pass(10*time.Second, c.next) // Attempts that time out are some seconds apart.
			require.Len(t, logged, 2)
			require.ErrorIs(t, logged[1], c.next)

			assert.Len(t, o.pass(time.Minute, c.next), 2)
			assert.Equal(t, []pool.ChangeKind{pool.Failed}, o.monitor.kinds())
		})
	}
}

func TestACrashLoopFillsNoLogAndTheLastLineNamesTheCauseThatLasts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o, _ := startOutage(t, syscall.ECONNREFUSED)
		for range 40 { // This takes an hour.
			o.pass(30*time.Second, syscall.ECONNREFUSED)
			o.pass(30*time.Second, pool.ErrTimeout)
			o.pass(30*time.Second, errLoading)
		}

		// The waits of 10, 20 and 40 s end within the loop, in which no cause is away for 80 s.
		require.Len(t, o.pass(0, errLoading), 4)
		logged := o.pass(81*time.Second, errWrongPass)
		require.Len(t, logged, 5)
		require.ErrorIs(t, logged[4], errWrongPass)
	})
}

func TestACauseThatIsOverIsReplacedInTheLogEvenIfTheNextOnesAlternate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o, _ := startOutage(t, syscall.ECONNREFUSED)
		assert.Len(t, o.pass(time.Minute, errWrongPass, pool.ErrTimeout), 2)
	})
}

func TestTheLogFollowsEachOutageAsPromptlyAsTheFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o, node := startOutage(t, syscall.ECONNREFUSED)
		require.Len(t, o.pass(11*time.Second, errWrongPass), 2)
		o.pass(time.Minute)
		require.Equal(t, pool.Up, o.rig.Stat().State)

		o.pass(0, errLoading)
		node.DropConnections()
		require.Len(t, o.pass(time.Minute, errLoading), 3)
		require.Len(t, o.pass(11*time.Second, errWrongPass), 4)
		assert.Equal(t, []pool.ChangeKind{pool.Failed, pool.Connected, pool.Failed}, o.monitor.kinds())
	})
}
