package node

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/canned"
	"github.com/redquorum/go-redlock/pool"
)

// fakeCluster is a cluster whose slot map gives all slots to a:1. The other member is b:1.
type fakeCluster struct {
	*direct
	mapsAsked atomic.Int32 // on the connection for calls
	busy      atomic.Bool  // it refuses to show the map there
}

func newFakeCluster(t *testing.T, guard time.Duration) *fakeCluster {
	t.Helper()
	f := new(fakeCluster)
	var dials atomic.Int32
	dial := func(context.Context, string, string) (net.Conn, error) {
		first := dials.Add(1) == 1
		return canned.Dial(func(command []string) string { return f.reply(command, first) }), nil
	}
	n, err := New(pool.Config{Address: "a:1", Dial: dial, Timeout: time.Second, FailoverGuard: guard, KeyPrefix: "{locks}:", Clock: clock.System(), Logger: slog.Default()}, new(ClusterRegistry))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, n.Close()) })
	f.direct, _ = n.(*direct)
	require.NoError(t, f.Refresh(t.Context()))
	return f
}

func (f *fakeCluster) reply(command []string, onFirstConnection bool) string {
	switch command[0] {
	case "INFO":
		return canned.Text("cluster_enabled:1\r\nrun_id:one\r\nuptime_in_seconds:1000\r\n")
	case "SCRIPT":
		return canned.Text(strings.Repeat("0", 40))
	case "CLUSTER":
		if command[1] == "MYID" {
			return canned.Text(strings.Repeat("a", 40))
		}
		if onFirstConnection {
			f.mapsAsked.Add(1)
			if f.busy.Load() {
				return "-BUSY Redis is busy running a script\r\n"
			}
		}
		member := func(host string) string {
			return canned.Array(canned.Text(host), ":1\r\n", canned.Text(strings.Repeat(host, 40)))
		}
		return canned.Array(canned.Array(":0\r\n", ":16383\r\n", member("a"), member("b")))
	}
	return ":1\r\n"
}

// mapsAskedByACall returns how often a call makes the node ask for the slot map.
func (f *fakeCluster) mapsAskedByACall() int32 {
	before := f.mapsAsked.Load()
	f.Route("key").Start(pool.Call{Script: scripts.Command("PING"), Began: f.clock.Elapsed(), To: pool.ReceiverFunc(func(int, pool.Result) {})})
	synctest.Wait()
	return f.mapsAsked.Load() - before
}

func TestAMemberThatCouldNotShowItsMapIsAskedBeforeTheNextCall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, 0)
		time.Sleep(showEvery)
		f.busy.Store(true)
		require.Positive(t, f.mapsAskedByACall())
		f.busy.Store(false)
		require.EqualValues(t, 1, f.mapsAskedByACall())
		require.Zero(t, f.mapsAskedByACall(), "it has shown its map by now")
	})
}

func TestAStaleMapDoesNotTakeTheSlotFromTheWinnerOfAnElection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFakeCluster(t, time.Minute)
		ownerAfterARefresh := func() string {
			require.NoError(t, f.Refresh(t.Context()))
			return f.owner(f.elections.slot).Host()
		}
		require.NoError(t, f.install("b:1"))
		require.Equal(t, "b:1", ownerAfterARefresh())
		time.Sleep(electedFor)
		require.Equal(t, "a:1", ownerAfterARefresh())
	})
}
