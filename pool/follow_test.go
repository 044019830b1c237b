package pool_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

// A movable is an address that leads to the server "old" until it is moved. Open connections stay
// where they are. Each server answers a call with its name.
type movable struct {
	*fake
	moved atomic.Bool
}

func newMovable(t *testing.T, infoOf func(server string) string) *movable {
	t.Helper()
	m := &movable{}
	var late sync.Map // whether a connection was opened after the move
	server := func(n int) string {
		if moved, _ := late.LoadOrStore(n, m.moved.Load()); moved.(bool) {
			return "new"
		}
		return "old"
	}
	m.fake = serve(t, &fake{
		info: func(n int) string { return infoOf(server(n)) },
		handle: func(n int, _ net.Conn, _ []string) string {
			time.Sleep(time.Millisecond)
			return "+" + server(n) + "\r\n"
		},
	})
	return m
}

func infoOfMaster(server string) string { return info(server, 1_000_000) }

func withMoved(moved func(ctx context.Context) bool) option {
	return func(c *pool.Config) {
		c.Moved = func(ctx context.Context, _ pool.Identity, _ net.Addr) bool { return moved(ctx) }
	}
}

// keepBusy makes calls for d, all of which must succeed.
func (r *rig) keepBusy(t *testing.T, d time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		r.mustCall(t, acquire("key", "token"))
	}
}

func TestAPoolLeavesAServerThatItsAddressHasLeft(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		signal, noInfo       bool
		lifetime, busy, idle time.Duration
	}{
		"busy, with a signal":   {signal: true, busy: time.Second},
		"idle, with a signal":   {signal: true, idle: time.Second},
		"busy, with a lifetime": {lifetime: 2 * time.Second, busy: 2200 * time.Millisecond},
		"idle, with a lifetime": {lifetime: 2 * time.Second, idle: 2 * time.Second},
		"busy":                  {busy: 31 * time.Second},
		"busy, without INFO":    {busy: 31 * time.Second, noInfo: true},
		"idle":                  {idle: 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			infoOf := infoOfMaster
			if test.noInfo {
				infoOf = func(string) string { return "-NOPERM\r\n" }
			}
			m := newMovable(t, infoOf)
			r := m.rig(t, withMoved(func(context.Context) bool { return test.signal && m.moved.Load() }),
				func(c *pool.Config) { c.MaxLifetime = test.lifetime })
			require.Equal(t, "old", r.mustCall(t, renew()))
			m.moved.Store(true)
			r.keepBusy(t, test.busy)
			time.Sleep(test.idle)
			assert.Equal(t, "new", r.mustCall(t, renew()), name)
		})
	}
}

func TestAServerThatIsBeingLeftGetsNoAcquisition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMovable(t, func(server string) string {
			time.Sleep(timeout / 3) // asked twice, this outlasts the pause for a check
			return infoOfMaster(server)
		})
		r := m.rig(t, withMoved(func(context.Context) bool { return m.moved.Load() }))
		r.mustCall(t, renew())
		m.moved.Store(true)
		time.Sleep(time.Second)
		assert.Equal(t, "new", r.mustCall(t, acquire("key", "token")))
	})
}

func TestProbesAreRareAndAnIdlePoolMakesNone(t *testing.T) {
	t.Parallel()
	for _, falseAlarm := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newMovable(t, infoOfMaster)
			r := m.rig(t, withMoved(func(context.Context) bool { return falseAlarm }))
			r.keepBusy(t, 2*time.Minute)
			dials := m.dials.Load()
			assert.LessOrEqual(t, dials, int64(22))
			time.Sleep(time.Hour)
			assert.Equal(t, dials, m.dials.Load())
			assert.Equal(t, 1, m.nowOpen())
		})
	}
}

func TestAFailedCheckLeavesAWorkingConnectionAlone(t *testing.T) {
	t.Parallel()
	for name, newInfo := range map[string]string{
		"the new server hangs": "",
		"it is loading":        "-LOADING\r\n",
		"it is a replica":      bulk("run_id:new\r\nuptime_in_seconds:9\r\nrole:slave\r\n"),
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMovable(t, func(server string) string {
				return map[string]string{"old": infoOfMaster(server), "new": newInfo}[server]
			})
			r := m.rig(t, withMoved(func(ctx context.Context) bool { <-ctx.Done(); return true }))
			r.mustCall(t, renew())
			m.moved.Store(true)
			for _, idle := range []time.Duration{2 * time.Second, time.Minute} {
				time.Sleep(idle)
				for range 20 {
					assert.Equal(t, "old", r.mustCall(t, renew()), name)
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
}

func TestProbesPutNoServerWithoutARunIDInQuarantine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMovable(t, func(string) string { return infoOfMaster("0000") })
		m.rig(t, withRestartGuard(time.Minute)).keepBusy(t, time.Minute)
		assert.EqualValues(t, 1, m.dials.Load())
	})
}

func TestANameHasMovedWhenItResolvesToOtherHostsOnly(t *testing.T) {
	t.Parallel()
	var ips []netip.Addr
	var failure error
	follow := func(address string) pool.MovedFunc {
		a, err := pool.ParseAddress(address)
		require.NoError(t, err)
		return pool.MovedInDNS(a, func(context.Context, string, string) ([]netip.Addr, error) { return ips, failure })
	}
	assert.Nil(t, follow("[::1]:6379"))
	assert.Nil(t, follow("unix:///run/redis.sock"))
	moved := func() bool {
		return follow("redis:6379")(t.Context(), pool.Identity{}, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	}
	ips = []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.1")}
	assert.False(t, moved())
	ips = ips[:1]
	assert.True(t, moved())
	ips, failure = nil, errors.New("the resolver is down")
	assert.False(t, moved())
}

func TestAReplicaIsAPermanentFailureUnlessSentinelsHaveNamedIt(t *testing.T) {
	for address, permanent := range map[string]bool{"fake:6379": true, "redis+sentinel://fake/locks": false} {
		synctest.Test(t, func(t *testing.T) {
			f := serve(t, &fake{handle: func(int, net.Conn, []string) string { return "-READONLY a replica\r\n" }})
			err := newRig(t, address, withDialer(f.dial)).call(t, acquire("key", "token")).Err
			require.ErrorContains(t, err, "READONLY")
			assert.Equal(t, permanent, pool.Permanent(err))
		})
	}
}
