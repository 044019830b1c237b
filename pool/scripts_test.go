package pool_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// proxied is a server with a script cache, behind a proxy that keeps connections open. It grants every lock.
type proxied struct {
	fake
	cache           sync.Map // has the hashes of the scripts as keys
	restarts, evals atomic.Int32
}

func newProxied(t *testing.T) *proxied {
	t.Helper()
	p := new(proxied)
	p.info = func(int) string {
		if n := p.restarts.Load(); n > 0 {
			return info(strconv.Itoa(int(n)), 0)
		}
		return info("first", 1_000_000)
	}
	p.load = func(_ int, source string) string {
		hash := fmt.Sprintf("%.20x", sha256.Sum256([]byte(source)))
		p.cache.Store(hash, true)
		return bulk(hash)
	}
	p.handle = func(n int, _ net.Conn, args []string) string {
		if args[0] == "EVAL" {
			p.evals.Add(1)
			p.load(n, args[1])
		} else if _, known := p.cache.Load(args[1]); !known {
			return "-NOSCRIPT\r\n"
		}
		return ":0\r\n"
	}
	serve(t, &p.fake)
	return p
}

func (p *proxied) restart() {
	p.cache.Clear()
	p.restarts.Add(1)
}

// client returns a connected pool under the restart guard.
func (p *proxied) client(t *testing.T) *rig {
	t.Helper()
	r := p.rig(t, withRestartGuard(time.Second))
	r.mustCall(t, release("key"))
	return r
}

func TestAnotherClientDoesNotHideARestartBehindAProxy(t *testing.T) {
	t.Parallel()
	keys := []string{"key"}
	for name, call := range map[string]*scripts.Call{
		"acquire": acquire("key", "token"),
		"refill":  scripts.Refill(keys, "token", ttl, scripts.Fencing{}),
		"share":   scripts.ShareInTurn("key", "token", ttl),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newProxied(t)
				idle, busy := p.client(t), p.client(t)
				for range 2 { // The second restart meets the connections that took over after the first.
					p.restart()
					busy.mustCall(t, scripts.AcquireAgain(keys, "other", ttl, scripts.Fencing{}))
					p.client(t)
					require.ErrorIs(t, idle.call(t, call).Err, pool.ErrRestarted)
					time.Sleep(2 * time.Second)
					idle.mustCall(t, call)
				}
			})
		})
	}
}

func TestAClientThatCannotLoadScriptsDoesNotHideARestartBehindAProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProxied(t)
		restricted := serve(t, &fake{info: p.info, handle: p.handle, load: func(int, string) string { return "-NOPERM\r\n" }})
		idle, busy := p.client(t), restricted.rig(t, withRestartGuard(time.Second))
		busy.mustCall(t, acquire("other", "token"))
		p.restart()
		busy.call(t, acquire("other", "token"))
		require.ErrorIs(t, idle.call(t, acquire("key", "token")).Err, pool.ErrRestarted)
	})
}

func TestARestartBehindAProxyIsNoticedWhileThePoolConnects(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProxied(t)
		identify, restart := p.info, sync.OnceFunc(p.restart)
		p.info = func(n int) string {
			defer restart()
			return identify(n)
		}
		require.ErrorIs(t, p.rig(t, withRestartGuard(time.Second)).call(t, acquire("key", "token")).Err, pool.ErrRestarted)
	})
}

func TestAFlushedScriptIsSentOnceUnderTheRestartGuard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newProxied(t)
		r := p.client(t)
		p.cache.Clear()
		for range 3 {
			r.mustCall(t, acquire("key", "token"))
		}
		assert.EqualValues(t, 1, p.evals.Load())
	})
}

func TestStampedScriptsShareTheRoundTripOfTheNextCommand(t *testing.T) {
	t.Parallel()
	writes := func(guard time.Duration) (n int32) {
		synctest.Test(t, func(t *testing.T) {
			// The pool sends CONFIG GET to a server with this INFO.
			f := serve(t, &fake{info: func(int) string {
				return bulk("run_id:one\r\nuptime_in_seconds:1000\r\nconfig_file:\r\nrole:master\r\n")
			}})
			var conn writeCounter
			r := f.rig(t, withRestartGuard(guard), withDialer(func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
				conn.Conn, err = f.dial(ctx, network, addr)
				return &conn, err
			}))
			r.mustCall(t, acquire("key", "token"))
			n = conn.writes.Load()
		})
		return n
	}
	assert.Equal(t, writes(0), writes(time.Second))
}

type writeCounter struct {
	net.Conn
	writes atomic.Int32
}

func (c *writeCounter) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}
