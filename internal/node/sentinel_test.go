package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/inmemory/memconn"
	"github.com/redquorum/go-redlock/internal/testkit/canned"
	"github.com/redquorum/go-redlock/internal/testkit/certs"
	"github.com/redquorum/go-redlock/pool"
)

const (
	dead   = "dead"
	hung   = ""
	denied = "-NOAUTH no\r\n"
)

// names returns a Sentinel's replies to one question.
func names(host string, epoch int) string {
	return canned.Words(fmt.Sprint("config-epoch ", epoch)) + canned.Array(canned.Text(host), canned.Text("1")) + canned.Array()
}

type fakeGroup struct {
	*group
	dials, questions atomic.Int32
	delay            atomic.Int64 // of each answer, in addition
	mu               sync.Mutex   // guards the replies
}

// fake returns a group whose Sentinels reply in the given order, a millisecond apart.
func fake(t *testing.T, guard time.Duration, replies ...string) *fakeGroup {
	t.Helper()
	f := new(fakeGroup)
	dial := func(_ context.Context, _, addr string) (net.Conn, error) {
		f.dials.Add(1)
		i, _ := strconv.Atoi(strings.TrimPrefix(addr, "s:"))
		f.mu.Lock()
		reply := replies[i-1] // An open connection stays with the Sentinel that it has reached.
		f.mu.Unlock()
		if reply == dead {
			return nil, io.ErrClosedPipe
		}
		return canned.Dial(func(args []string) string {
			switch {
			case len(args) == 2 && args[1] == "MYID":
				return canned.Text(strconv.Itoa(i))
			case len(args) == 3 && args[1] == "MASTER": // The replies to the commands that follow it come with this one.
				f.questions.Add(1)
				time.Sleep(time.Duration(i)*time.Millisecond + time.Duration(f.delay.Load()))
				return reply
			}
			return ""
		}), nil
	}
	n, err := New(pool.Config{Address: "redis+sentinel://s:1,s:2,s:3/m", Dial: dial, Timeout: time.Second, FailoverGuard: guard, Clock: clock.System(), Logger: slog.Default()}, new(ClusterRegistry))
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, n.Close())
		time.Sleep(time.Minute) // The fakes may be about to reply.
	})
	f.group, _ = n.(*group)
	return f
}

func TestAMinorityOfSentinelsNeitherDelaysNorMisleads(t *testing.T) {
	t.Parallel()
	good := names("new", 2)
	for _, bad := range []string{dead, hung, denied, names("old", 1), names("other", 2), "*1000000000\r\n"} {
		for _, guard := range []time.Duration{0, time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				m, err := fake(t, guard, bad, good, good).poll(t.Context())
				require.NoError(t, err)
				require.Equal(t, "new:1", m.Ways()[0].Endpoint, bad)
				require.LessOrEqual(t, time.Since(began), 3*time.Millisecond)
			})
		}
	}
}

func TestOnlyTheGuardNeedsAMajorityOfSentinels(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, err := fake(t, time.Minute, names("old", 1), hung, denied).poll(t.Context())
		require.ErrorContains(t, err, "1 of 3 Sentinels")
		require.False(t, pool.Permanent(err))

		f, began := fake(t, 0, names("old", 1), hung, denied), time.Now()
		m, err := f.poll(t.Context())
		require.NoError(t, err)
		require.Equal(t, "old:1", m.Ways()[0].Endpoint)
		require.Less(t, time.Since(began), f.timeout/2)
	})
}

func TestSentinelsAreAskedOnDemandOverKeptConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := fake(t, 0, names("a", 0), names("a", 0), names("a", 0))
		time.Sleep(time.Hour)
		require.Zero(t, f.dials.Load())
		for range 5 {
			_, err := f.poll(t.Context())
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Hour)
		require.EqualValues(t, 3*2, f.dials.Load())
		require.EqualValues(t, 3+2*4, f.questions.Load(), "all at first, and then a majority")
	})
}

func TestSentinelsAreDialledAgainFromTimeToTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		replies := slices.Repeat([]string{names("old", 0)}, 3)
		f := fake(t, time.Minute, replies...)
		for _, step := range []struct{ next, want string }{{dead, "old:1"}, {names("new", 0), "old:1"}, {dead, "new:1"}} {
			m, err := f.poll(t.Context())
			require.NoError(t, err)
			require.Equal(t, step.want, m.Ways()[0].Endpoint)
			time.Sleep(redialAfter)
			f.mu.Lock()
			copy(replies, slices.Repeat([]string{step.next}, 3))
			f.mu.Unlock()
		}
	})
}

func TestSlowSentinelsKeepTheirConnectionsAndCostOnePollAtMost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := fake(t, time.Minute, slices.Repeat([]string{names("a", 0)}, 3)...)
		_, err := f.poll(t.Context())
		require.NoError(t, err)
		f.delay.Store(int64(3 * f.timeout))
		_, err = f.poll(t.Context())
		require.ErrorContains(t, err, "no answer from Sentinel")

		dials := f.dials.Load()
		for range 3 {
			_, err = f.poll(t.Context())
			require.NoError(t, err)
		}
		require.Equal(t, dials, f.dials.Load())
	})
}

func TestAnUnhelpfulSentinelIsDialledAgainWithBackoff(t *testing.T) {
	t.Parallel()
	t.Run("its master is down", func(t *testing.T) { testUnhelpfulSentinels(t, "$5\r\nflags\r\n$6\r\ns_down\r\n") })
	t.Run("it knows no peers", func(t *testing.T) { testUnhelpfulSentinels(t, "$6\r\nquorum\r\n$1\r\n2\r\n") })
}

// testUnhelpfulSentinels begins with Sentinels whose master has one more field.
func testUnhelpfulSentinels(t *testing.T, field string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		replies := slices.Repeat([]string{strings.Replace(names("gone", 0), "*2\r\n", "*4\r\n"+field, 1)}, 3)
		f := fake(t, 0, replies...)
		pollFor := func(d time.Duration) (master string) {
			for began := time.Now(); time.Since(began) < d; time.Sleep(100 * time.Millisecond) {
				m, err := f.poll(t.Context())
				require.NoError(t, err)
				master = m.Ways()[0].Endpoint
			}
			return master
		}
		require.Equal(t, "gone:1", pollFor(2*time.Second))
		require.EqualValues(t, 2*(3+2+2), f.dials.Load(), "all at first, and a majority after 0.5 s and after another second")

		f.mu.Lock()
		copy(replies, slices.Repeat([]string{names("alive", 0)}, 3))
		f.mu.Unlock()
		require.Equal(t, "alive:1", pollFor(2*time.Second))
	})
}

func TestSentinelsAndMasterChooseTLSSeparately(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string][2]bool{
		"rediss+sentinel://s/m":                    {true, true},
		"rediss+sentinel://s/m?sentinel_tls=false": {true, false},
		"redis+sentinel://s/m?sentinel_tls=true":   {false, true},
	} {
		m, _, sentinels := pool.Config{Address: addr, TLS: new(tls.Config)}.SplitSentinels()
		require.Equal(t, want, [2]bool{m.TLS != nil, sentinels[0].TLS != nil}, addr)
	}
}

// Only a Sentinel that the URL does not list may show a certificate for another of its names.
func TestAListedSentinelNeedsACertificateForItsOwnName(t *testing.T) {
	t.Parallel()
	authority, err := certs.New("a.example")
	require.NoError(t, err)
	certificate, err := tls.X509KeyPair(authority.Files[certs.CertFile], authority.Files[certs.KeyFile])
	require.NoError(t, err)
	dial := func(_ context.Context, _, addr string) (net.Conn, error) {
		if addr == "a.example:1" {
			return nil, io.ErrClosedPipe
		}
		ours, theirs := memconn.Pipe(memconn.Addr(addr), memconn.Addr("client"))
		go func() {
			_ = tls.Server(ours, &tls.Config{Certificates: []tls.Certificate{certificate}}).Handshake() // The client judges it.
			_ = ours.Close()
		}()
		return theirs, nil
	}
	config := pool.Config{Address: "rediss+sentinel://a.example:1,b.example:1/m", TLS: authority.Client, Dial: dial, Timeout: time.Minute, Clock: clock.System(), Logger: slog.Default()}
	n, err := New(config, new(ClusterRegistry))
	require.NoError(t, err)
	defer n.Close()

	_, err = n.(*group).poll(t.Context())
	require.ErrorContains(t, err, "not b.example")
}

func FuzzSentinelReplies(f *testing.F) {
	for _, reply := range []string{names("::1", 1), names("", 1), names("a", -1), "*0\r\n*-1\r\n", "*0\r\n*0\r\n"} {
		f.Add(reply)
	}
	f.Fuzz(func(t *testing.T, reply string) {
		synctest.Test(t, func(t *testing.T) {
			if m, err := fake(t, 0, reply, dead, dead).poll(t.Context()); err == nil {
				_, err = pool.ParseAddress(m.Ways()[0].Endpoint)
				require.NoError(t, err)
			}
		})
	})
}
