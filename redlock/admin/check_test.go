package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// checked returns what is wrong with one node, by what it is about.
func checked(t *testing.T, l client, node string) map[string]admin.Finding {
	t.Helper()
	report, err := l.Check(t.Context())
	require.NoError(t, err)
	wrong := make(map[string]admin.Finding)
	for _, f := range report.Findings {
		assert.NotContains(t, f.String(), "\n")
		assert.NotEmpty(t, f.Node, f.What)
		assert.NotEmpty(t, f.Seen, f.What)
		assert.Equal(t, f.Level != admin.LevelOK, f.Endangers != "" && f.Fix != "", f.What)
		assert.Contains(t, kindsFor(f), f.Kind, f.String())
		if f.Node == node && f.Level != admin.LevelOK {
			wrong[f.What] = f
		}
	}
	return wrong
}

// kindsFor returns the kinds that agree with what a finding tells people.
func kindsFor(f admin.Finding) []admin.FindingKind {
	switch {
	case f.Level == admin.LevelOK:
		return []admin.FindingKind{admin.FindingReachable}
	case f.What == "reach":
		return []admin.FindingKind{admin.FindingUnreachable}
	case f.What == "pause":
		return []admin.FindingKind{admin.FindingPaused}
	case f.What == "duplicate":
		return []admin.FindingKind{admin.FindingUnsafe, admin.FindingNoVote}
	case strings.HasPrefix(f.Endangers, "exclusion"):
		return []admin.FindingKind{admin.FindingUnsafe}
	case strings.HasPrefix(f.Endangers, "availability") && f.What != "round-trip" && f.What != "prepare":
		return []admin.FindingKind{admin.FindingNoGrants}
	}
	return []admin.FindingKind{admin.FindingDegraded}
}

// levels are the levels of findings.
func levels(findings map[string]admin.Finding) map[string]string {
	levels := make(map[string]string)
	for what, f := range findings {
		levels[what] = f.Level.String()
	}
	return levels
}

func TestCheckFindsNothingWrongWithGoodNodes(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithRestartGuard(time.Minute))
		report, err := l.Check(t.Context())
		require.NoError(t, err)
		assert.Equal(t, admin.LevelOK, report.Worst())
		require.Len(t, report.Findings, 3, "one for each node, to describe it")
		assert.Equal(t, c.Addrs()[2], report.Findings[2].Node)
		assert.Regexp(t, `^replies within 0s, Redis 7\S*, running for 12000h0m\d+s$`, report.Findings[2].Seen)

		c.Node(0).Stop()
		report, err = l.Check(t.Context())
		require.NoError(t, err)
		assert.Equal(t, admin.LevelError, report.Worst())
		encoded, err := json.Marshal(report)
		require.NoError(t, err)
		assert.Contains(t, string(encoded), `"Level":"error"`)
	})
}

func TestCheckLeavesNothingBehind(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		connections := c.Node(0).Connections()
		_ = checked(t, l, c.Addrs()[0])
		synctest.Wait()
		assert.Equal(t, connections, c.Node(0).Connections(), "it has closed its own")
		time.Sleep(3 * time.Second)
		for i := range 3 {
			assert.Empty(t, c.Node(i).Keys())
		}
	})
}

// sayInstead changes what a node says of itself.
func sayInstead(w *harness.Wiretap, node, says, instead string) {
	w.OnReply(func(addr string, reply []byte) []byte {
		// Bulk strings say how long they are. In the handshake, others come before that of INFO.
		last := max(bytes.LastIndexByte(reply, '$'), 0)
		if !bytes.Contains(reply[last:], []byte("# Server")) {
			last = 0
		}
		head, rest, found := bytes.Cut(reply[last:], []byte("\r\n"))
		if addr != node || !found || !bytes.Contains(rest, []byte(says)) || head[0] != '$' {
			return reply
		}
		changed := bytes.Replace(bytes.TrimSuffix(rest, []byte("\r\n")), []byte(says), []byte(instead), 1)
		return []byte(string(reply[:last]) + "$" + strconv.Itoa(len(changed)) + "\r\n" + string(changed) + "\r\n")
	})
}

func TestCheckFinds(t *testing.T) {
	for name, test := range map[string]struct {
		says, instead string
		level         admin.Level
		what          string
	}{
		"a replica":                {"role:master", "role:slave", admin.LevelError, "role"},
		"a master with replicas":   {"connected_slaves:0", "connected_slaves:2", admin.LevelWarning, "role"},
		"a hidden limit":           {"maxmemory:0\r\nmaxmemory_policy:noeviction", "maxmemorx:0\r\nmaxmemory_policy:volatile-lru", admin.LevelError, "eviction"},
		"a policy with a limit":    {"maxmemory:0\r\nmaxmemory_policy:noeviction", "maxmemory:9\r\nmaxmemory_policy:volatile-ttl", admin.LevelError, "eviction"},
		"a log that is not synced": {"aof_enabled:0", "aof_enabled:1", admin.LevelWarning, "persistence"},
		"a restart":                {"uptime_in_seconds:43200", "uptime_in_seconds:5\r\nx:", admin.LevelWarning, "uptime"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				tap := newWiretap(c)
				l := coldLocker(t, c, redlock.WithDialer(tap.Dial))
				before := levels(checked(t, l, c.Addrs()[1]))
				sayInstead(tap, c.Addrs()[1], test.says, test.instead)
				found := checked(t, l, c.Addrs()[1])
				after := levels(found)
				assert.Equal(t, test.level.String(), after[test.what])
				delete(before, test.what)
				delete(after, test.what)
				assert.Equal(t, before, after, "nothing else")
			})
		})
	}
}

func TestWhatANodeDeniesIsAFinding(t *testing.T) {
	for name, test := range map[string]struct {
		commands []string
		want     map[string]string
	}{
		"INFO":      {[]string{"INFO"}, map[string]string{"info": "info"}},
		"CONFIG":    {[]string{"CONFIG"}, map[string]string{}},
		"TIME":      {[]string{"TIME"}, map[string]string{"fencing": "warning", "channels": "warning", "clock": "info"}},
		"PEXPIRE":   {[]string{"PEXPIRE"}, map[string]string{"scripts": "error"}},
		"ZADD":      {[]string{"ZADD"}, map[string]string{"channels": "warning", "shared": "info"}},
		"PUBLISH":   {[]string{"PUBLISH"}, map[string]string{"channels": "warning"}},
		"SUBSCRIBE": {[]string{"SUBSCRIBE"}, map[string]string{"channels": "warning"}},
		"SCAN":      {[]string{"SCAN"}, map[string]string{"listing": "info"}},
		"scripts":   {[]string{"EVAL", "EVALSHA"}, map[string]string{"scripts": "error"}},
		"PING":      {[]string{"PING"}, map[string]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := coldLocker(t, c)
				time.Sleep(time.Hour)
				c.Node(1).SetError("NOPERM this user may not", test.commands...)
				found := levels(checked(t, l, c.Addrs()[1]))
				delete(found, "persistence") // embedded nodes have none
				assert.Equal(t, test.want, found)
			})
		})
	}
}

func TestCheckTellsANodeThatCannotBeReachedFromTheRest(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(0).Stop()
		c.Node(1).Hang()
		assert.Equal(t, map[string]string{"reach": "error"}, levels(checked(t, l, c.Addrs()[0])))
		found := checked(t, l, c.Addrs()[1])
		assert.Equal(t, map[string]string{"reach": "error"}, levels(found))
		assert.Contains(t, found["reach"].Seen, "no reply within the node timeout")
		assert.Contains(t, levels(checked(t, l, c.Addrs()[2])), "persistence")
	})
}

func TestCheckFindsOneServerUnderTwoAddresses(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := &harness.Misdialled{Cluster: newCluster(t, 3)}
		c.Wrong.Store(true)
		l := coldLocker(t, c.Cluster, redlock.WithDialer(c.Dial))
		for this, other := range map[int]int{0: 2, 2: 0} {
			found := checked(t, l, c.Addrs()[this])
			assert.Equal(t, admin.LevelError, found["duplicate"].Level)
			assert.Contains(t, found["duplicate"].Seen, c.Addrs()[other])
			assert.Equal(t, this > other, found["duplicate"].Kind == admin.FindingNoVote, "the first address keeps the vote")
			for _, blameless := range []string{"scripts", "fencing"} {
				assert.NotContains(t, found, blameless)
			}
		}
	})
}

func TestCheckKnowsTheRestartGuard(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithRestartGuard(time.Minute))
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(time.Second)
		harness.Warm(t, l.Locker)
		found := levels(checked(t, l, c.Addrs()[0]))
		assert.Equal(t, map[string]string{"pause": "warning"}, found)
		report, err := l.Check(t.Context())
		require.NoError(t, err)
		paused := report.Findings[slices.IndexFunc(report.Findings, func(f admin.Finding) bool { return f.What == "pause" })]
		assert.InDelta(t, 75*time.Second, paused.Pause, float64(5*time.Second))
		assert.Regexp(t, `for another 1m1\d`, paused.Seen)
	})
}

func TestCheckComparesClocks(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for _, node := range c.Addrs() {
			assert.NotContains(t, checked(t, l, node), "clock")
		}
		c.Node(1).SetClock(time.Minute)
		assert.Contains(t, checked(t, l, c.Addrs()[1])["clock"].Seen, "1m0s")
		for _, right := range []int{0, 2} {
			assert.NotContains(t, checked(t, l, c.Addrs()[right]), "clock")
		}
		c.Node(2).Stop()
		for _, either := range []int{0, 1} {
			assert.Contains(t, checked(t, l, c.Addrs()[either]), "clock", "nothing says which of them is right")
		}
	})
}

func TestCheckFindsAClockThatIsSlewed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		time.AfterFunc(250*time.Millisecond, func() { c.Node(1).SetClock(20 * time.Millisecond) }) // of half a second
		report, err := l.Check(t.Context())
		require.NoError(t, err)
		var slewed []string
		for _, f := range report.Findings {
			if f.What == "clock" {
				slewed = append(slewed, f.Node)
				assert.Contains(t, f.Seen, "4.0 %")
			}
		}
		assert.Equal(t, []string{c.Addrs()[1]}, slewed)
	})
}

func TestCheckEndsWithItsContextAndWithTheLocker(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(3), (*redlocktest.Node).Hang)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		require.Equal(t, 10*time.Millisecond, took(func() {
			_, err := l.Check(ctx)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			requireShape(t, err)
		}))
		time.AfterFunc(10*time.Millisecond, func() { _ = l.Close() })
		_, err := l.Check(t.Context())
		requireOutcome(t, err, redlock.ErrClosed)
		_, err = l.Check(t.Context())
		requireOutcome(t, err, redlock.ErrClosed)
	})
}
