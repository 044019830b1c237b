package pool_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/internal/guide"
	"github.com/redquorum/go-redlock/internal/topology"
	"github.com/redquorum/go-redlock/pool"
)

func withFailoverGuard(c *pool.Config) { c.FailoverGuard = time.Hour }

// guardable returns a server that answers the guard's greeting, and counts the scripts that are loaded.
func guardable(t *testing.T, infoOf func(n int) string) (f *fake, loads *atomic.Int32) {
	t.Helper()
	loads = new(atomic.Int32)
	return serve(t, &fake{
		info:   infoOf,
		load:   func(int, string) string { loads.Add(1); return bulk("0123456789012345678901234567890123456789") },
		handle: func(int, net.Conn, []string) string { return "*2\r\n:0\r\n" + bulk("replid") },
	}), loads
}

func TestAProbeThatHangsDoesNotDelayTheCureOfARefusal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var hung atomic.Bool
		f := serve(t, &fake{handle: func(n int, _ net.Conn, _ []string) string {
			if n == 1 && hung.Load() {
				return readOnly
			}
			return ":1\r\n"
		}})
		r := newRig(t, "fake:6379", withRedigo(&redis.Pool{Dial: func() (redis.Conn, error) {
			if f.dials.Load() == 1 && !hung.Swap(true) { // Nothing can cancel this probe.
				time.Sleep(time.Minute)
			}
			conn, err := f.dial(context.WithoutCancel(t.Context()), "", "")
			return redis.NewConn(conn, 0, 0), err
		}}))
		r.keepBusy(t, 2*time.Minute)
		require.True(t, hung.Load())
	})
}

func TestAConnectionLoadsScriptsOnlyIfItTakesOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var moved atomic.Bool
		f, loads := guardable(t, func(int) string { return infoOfMaster(map[bool]string{false: "old", true: "new"}[moved.Load()]) })
		r := f.rig(t, withFailoverGuard)
		r.mustCall(t, renew())
		first := loads.Load()
		r.keepBusy(t, 5*time.Second)
		require.Greater(t, f.dials.Load(), int64(5))
		require.Equal(t, first, loads.Load())

		moved.Store(true)
		r.keepBusy(t, 5*time.Second)
		require.Equal(t, "new", r.Stat().Identity.RunID)
		require.Equal(t, 2*first, loads.Load())
	})
}

func TestWitnessesSpareTheGuardItsConnectionsAndAreNamedWhenTheyFail(t *testing.T) {
	t.Parallel()
	down := errors.New("the witnesses are down")
	for want, failure := range map[string]func(context.Context) error{
		down.Error():           func(context.Context) error { return down },
		"asking the Sentinels": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		synctest.Test(t, func(t *testing.T) {
			var failing atomic.Bool
			judge := func(ctx context.Context, _ topology.Server) (guide.Verdict, error) {
				if failing.Load() {
					return guide.Verdict{}, failure(ctx)
				}
				return guide.Verdict{Answer: follow.Vouched}, nil
			}
			f, _ := guardable(t, nil)
			r := f.rig(t, withFailoverGuard, withDestination(guide.Destination{Ways: []topology.Way{{Endpoint: "fake:1"}}, Judge: judge}))
			r.keepBusy(t, 10*time.Second)
			require.EqualValues(t, 1, f.dials.Load())

			failing.Store(true)
			time.Sleep(2 * time.Second)
			result := r.call(t, renew())
			require.Equal(t, pool.Never, result.Sent)
			require.ErrorContains(t, result.Err, want)
		})
	}
}

// The new epoch comes with a question if the witnesses vouch for the server, and otherwise with a check.
func TestAGrantOnAnOpenConnectionBringsTheLatestEpoch(t *testing.T) {
	t.Parallel()
	for _, answer := range []follow.Answer{follow.Vouched, follow.Unmoved} {
		synctest.Test(t, func(t *testing.T) {
			var epoch atomic.Uint64
			var term atomic.Value // of the latest command on the first connection
			f, _ := guardable(t, nil)
			greet := f.handle
			f.handle = func(n int, conn net.Conn, args []string) string {
				if n == 1 {
					term.Store(args[len(args)-1])
				}
				return greet(n, conn, args)
			}
			r := f.rig(t, withFailoverGuard, withWitnesses(answer, &epoch))
			for _, next := range []uint64{4, 7} {
				epoch.Store(next)
				time.Sleep(2 * time.Second)
				r.mustCall(t, acquire("key", "token"))
				require.Equal(t, strconv.FormatUint(next, 10), term.Load())
			}
		})
	}
}

// withWitnesses has witnesses name the fake server in the present epoch.
func withWitnesses(answer follow.Answer, epoch *atomic.Uint64) option {
	judge := func(context.Context, topology.Server) (guide.Verdict, error) {
		return guide.Verdict{Answer: answer, Epoch: epoch.Load()}, nil
	}
	return func(c *pool.Config) {
		guide.Of(c).Locate = func(context.Context, string) (guide.Destination, error) {
			return guide.Destination{Ways: []topology.Way{{Endpoint: "fake:1"}}, Epoch: epoch.Load(), Judge: judge}, nil
		}
	}
}

func TestTheGuardSaysWhyANewConnectionFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _ := guardable(t, nil)
		f.opened = func(n int, conn net.Conn) bool {
			if n > 1 {
				_, _ = conn.Read(make([]byte, 1<<16))
				_, _ = io.WriteString(conn, "-ERR max number of clients reached\r\n")
				_ = conn.Close()
			}
			return n == 1
		}
		r := f.rig(t, withFailoverGuard)
		r.mustCall(t, renew())
		time.Sleep(2 * time.Second)
		err := r.call(t, renew()).Err
		require.ErrorContains(t, err, "could not verify the server: ERR max number of clients reached")
		require.ErrorIs(t, err, pool.ErrTimeout)
	})
}

func TestAnErrorNamesTheAddressThatWasDialled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{opened: func(int, net.Conn) bool { return false }})
		r := f.rig(t, withDestination(guide.Destination{Ways: []topology.Way{{Endpoint: "announced:1"}}}))
		for range 10 {
			require.ErrorContains(t, r.call(t, renew()).Err, "at announced:1: connecting")
			time.Sleep(timeout)
		}
		_, err := r.Ask(t.Context(), "PING")
		require.ErrorContains(t, err, "at announced:1")
	})
}
