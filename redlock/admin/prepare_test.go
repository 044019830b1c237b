package admin_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// byDefault returns a client with the default guard on some nodes. They have just restarted, because new
// ones skip the first pause.
func byDefault(t *testing.T, c *redlocktest.Cluster, nodes []int, opts ...redlock.Option) client {
	t.Helper()
	var addrs []string
	for _, i := range nodes {
		require.NoError(t, c.Node(i).RestartEmpty())
		addrs = append(addrs, c.Node(i).Addr())
	}
	l, err := redlock.New(addrs, append(opts, redlock.WithDialer(c.Dial), redlock.WithLogger(slog.New(slog.DiscardHandler)))...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return client{l, admin.Of(l)}
}

func hasMarker(n *redlocktest.Node, keyPrefix string) bool {
	_, _, found := n.Get("redlock:guard:" + keyPrefix)
	return found
}

func requirePause(t *testing.T, r *admin.Report, what string, want time.Duration) {
	t.Helper()
	require.NotEmpty(t, findingsAbout(r, what), r.Findings)
	for _, f := range findingsAbout(r, what) {
		require.InDelta(t, want, f.Pause, float64(time.Second))
	}
}

func TestOnlyPrepareBeginsAPauseOfTheDefaultGuard(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := byDefault(t, c, upTo(1), redlock.WithKeyPrefix("lock:"), redlock.WithTTL(30*time.Second))
		r := reportOf(t, l)
		require.Len(t, findingsAbout(r, "prepare"), 1)
		assert.Contains(t, findingsAbout(r, "prepare")[0].Seen, "38s")
		assert.Contains(t, r.Verdict.Advice, "--prepare")
		for _, answer := range []admin.Survival{r.Verdict.Restart, r.Verdict.Failover, r.Verdict.Flush, r.Verdict.FullMemory} {
			assert.Equal(t, admin.SurvivalYes, answer)
		}
		time.Sleep(time.Minute)
		require.False(t, hasMarker(c.Node(0), "lock:"))

		r, err := l.Prepare(t.Context())
		require.NoError(t, err)
		requirePause(t, r, "pause", 38*time.Second)
		assert.Empty(t, findingsAbout(r, "prepare"))

		time.Sleep(10 * time.Second)
		requirePause(t, reportOf(t, l), "pause", 27*time.Second)
		time.Sleep(27 * time.Second)
		assert.Equal(t, admin.LevelOK, reportOf(t, l).Worst())
		_, err = l.TryAcquire(t.Context(), job)
		require.NoError(t, err)
	})
}

func TestANewAdminLeavesAPromotedReplicaItsPause(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		a, err := admin.New(c.Addrs(), redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		defer a.Close()
		l := byDefault(t, c, upTo(1))
		_, err = l.Prepare(t.Context())
		require.NoError(t, err)
		require.NoError(t, l.Close())

		time.Sleep(time.Minute)
		require.NoError(t, c.Node(0).FailOver())
		before, _, _ := c.Node(0).Get("redlock:guard:")
		_, err = a.Inspect(t.Context(), job)
		require.NoError(t, err)
		r, err := a.Check(t.Context())
		require.NoError(t, err)
		assert.Len(t, findingsAbout(r, "prepare"), 1)
		after, _, _ := c.Node(0).Get("redlock:guard:")
		assert.Equal(t, before, after)
	})
}

func TestPrepareBeginsThePauseOfSeveralServers(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := byDefault(t, newCluster(t, 3), upTo(3))
		time.Sleep(time.Minute)
		require.Len(t, findingsAbout(reportOf(t, l), "prepare"), 3)

		prepared, err := l.Prepare(t.Context())
		require.NoError(t, err)
		requirePause(t, prepared, "pause", 12*time.Second)
		assert.Equal(t, admin.LevelWarning, prepared.Worst())

		time.Sleep(14 * time.Second)
		r := reportOf(t, l)
		assert.Equal(t, admin.LevelOK, r.Worst(), r.Findings)
		assert.Equal(t, admin.SurvivalYes, r.Verdict.Restart)
		assert.Equal(t, admin.SurvivalYes, r.Verdict.Flush)
	})
}

func TestPrepareCoversBothListsOfAMove(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 2)
		l := byDefault(t, c, []int{1}, redlock.WithKeyPrefix("new:"), redlock.WithPrevious(byDefault(t, c, []int{0}).Locker))
		r := reportOf(t, l)
		assert.Len(t, findingsAbout(r, "prepare"), 2)
		assert.Contains(t, r.Move.Reason, "prepare")
		require.False(t, hasMarker(c.Node(0), "") || hasMarker(c.Node(1), "new:"))

		_, err := l.Prepare(t.Context())
		require.NoError(t, err)
		require.True(t, hasMarker(c.Node(0), "") && hasMarker(c.Node(1), "new:"))
		time.Sleep(18 * time.Second)
		r = reportOf(t, l)
		assert.Equal(t, admin.LevelOK, r.Worst(), r.Findings)
		assert.True(t, r.Move.Ready)
	})
}

func TestCheckFindsAServerThatTheDefaultCannotGuard(t *testing.T) {
	for _, test := range []struct {
		nodes        int
		denied, what string
	}{{1, "INFO", "guard"}, {1, "TIME", "guard"}, {3, "INFO", "scripts"}, {3, "TIME", "scripts"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, test.nodes)
			l := byDefault(t, c, upTo(test.nodes))
			c.Node(0).SetError("NOPERM denied", test.denied)
			r := reportOf(t, l)
			found := findingsAbout(r, test.what)
			require.Len(t, found, 1, "%v: %v", test, r.Findings)
			assert.Equal(t, admin.LevelError, found[0].Level)
			assert.Contains(t, found[0].Fix, "WithoutGuard")
			assert.NotEqual(t, admin.SurvivalYes, r.Verdict.Flush)
			assert.Len(t, findingsAbout(r, "prepare"), test.nodes-1)
		})
	}
}
