package sim_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// handshakes stands for a server that does one TLS handshake after the other, also those that a client has given up.
type handshakes struct {
	cost time.Duration

	mu        sync.Mutex
	busyUntil time.Time
}

// occupy adds work, and returns how long it takes until that is done.
func (h *handshakes) occupy(d time.Duration) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busyUntil = time.Now().Add(max(time.Until(h.busyUntil), 0) + d)
	return time.Until(h.busyUntil)
}

func TestAFleetRecoversFromAStall(t *testing.T) {
	const processes, stall, recovery = 12, 8 * time.Second, 12 * time.Second
	for _, dialTimeout := range []time.Duration{time.Minute, 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			cluster := sim.NewCluster(1, 1)
			cluster.SetSteady()
			cluster.Prepare()
			t.Cleanup(func() { time.Sleep(time.Minute) })
			server := handshakes{cost: 600 * time.Millisecond / processes} // A healthy fleet needs two thirds of its time.

			ctx, stop := context.WithCancel(t.Context())
			var fleet sync.WaitGroup
			var locks atomic.Int64
			for client := range processes {
				dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
					ctx, cancel := context.WithTimeout(ctx, dialTimeout)
					defer cancel()
					if !doze(ctx, server.occupy(server.cost)) {
						return nil, &net.OpError{Op: "dial", Err: ctx.Err()}
					}
					return cluster.Node(0).Dial(ctx, client)
				}
				l, err := redlock.New(cluster.Addrs(), silent, redlock.WithDialer(dial))
				require.NoError(t, err)
				t.Cleanup(func() { _ = l.Close() })

				fleet.Go(func() {
					for doze(ctx, time.Duration(290+2*client)*time.Millisecond) {
						_ = l.Do(ctx, fmt.Sprint(client), func(context.Context, *redlock.Lock) error { locks.Add(1); return nil })
					}
				})
				time.Sleep(80 * time.Millisecond)
			}
			rate := func() int64 {
				before := locks.Load()
				time.Sleep(5 * time.Second)
				return locks.Load() - before
			}

			healthy := rate()
			server.occupy(stall)
			cluster.Node(0).Hang()
			time.Sleep(stall)
			cluster.Node(0).Resume()
			time.Sleep(recovery)
			assert.Greater(t, rate(), healthy*4/5, dialTimeout)

			stop()
			fleet.Wait()
		})
	}
}

// The process also takes other locks, so it has been dialling for some time when the renewal is due.
func TestPatienceWithDialsCostsNoHeldLock(t *testing.T) {
	harness.Slow(t)
	for age := time.Duration(0); age < redlock.DefaultTTL/3; age += 100 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			v := newService(t)
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
				ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
				defer cancel()
				return v.old.Dial(ctx, 0)
			}
			l, err := redlock.New([]string{"redis.test:6379"}, silent, redlock.WithDialer(dial))
			require.NoError(t, err)
			t.Cleanup(func() { _ = l.Close() })

			k := v.hold(l)
			go func() {
				for doze(t.Context(), 200*time.Millisecond) {
					_ = l.Do(t.Context(), "other", func(context.Context, *redlock.Lock) error { return nil })
				}
			}()
			time.Sleep(redlock.DefaultTTL + age)

			v.old.SetApart(0, true)
			time.Sleep(outage.Survived(redlock.DefaultTTL))
			v.old.SetApart(0, false)
			time.Sleep(redlock.DefaultTTL)
			assert.NoError(t, k.Err(), age)
		})
	}
}
