package admin_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

func TestTheVerdictSaysWhichAccidentsASetupSurvives(t *testing.T) {
	const yes, no, unknown = admin.SurvivalYes, admin.SurvivalNo, admin.SurvivalUnknown
	type survivals [5]admin.Survival // in the order of the fields of Verdict
	const noCache, cache = "0\r\nmaxmemory_policy:noeviction", "9\r\nmaxmemory_policy:allkeys-lru"
	restart, failover := redlock.WithRestartGuard(time.Minute), redlock.WithFailoverGuard(time.Minute)
	for name, test := range map[string]struct {
		nodes         int
		guard         redlock.Option
		says, instead string
		want          survivals
		advice        string
	}{
		"no guard":                   {3, redlock.WithRestartGuard(0), "", "", survivals{yes, no, yes, no, yes}, "^use WithRestartGuard.* --restart-guard 10s$"},
		"one server without a guard": {1, redlock.WithRestartGuard(0), "", "", survivals{no, no, yes, no, yes}, "^use WithFailoverGuard.* --failover-guard 10s$"},
		"no replicas":                {3, restart, "", "", survivals{yes, yes, yes, yes, yes}, "^$"},
		"hidden replicas":            {3, restart, "connected_slaves", "x", survivals{yes, yes, unknown, yes, yes}, "^$"},
		"one server":                 {1, failover, "", "", survivals{no, yes, yes, yes, yes}, "^use three"},
		"a replica":                  {1, restart, "slaves:0", "slaves:1", survivals{unknown, yes, unknown, yes, yes}, "^$"},
		"one replica of three":       {3, restart, "slaves:0", "slaves:1", survivals{yes, yes, no, yes, yes}, "^use WithFailoverGuard.* --failover-guard 60s"},
		"a guarded replica":          {1, failover, "slaves:0", "slaves:1", survivals{unknown, yes, unknown, yes, yes}, "^$"},
		"one cache of three":         {3, failover, noCache, cache, survivals{yes, yes, yes, yes, yes}, "^$"},
		"a cache without a guard":    {3, redlock.WithRestartGuard(0), noCache, cache, survivals{yes, no, yes, no, no}, "noeviction"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, test.nodes)
				tap := newWiretap(c)
				if test.says != "" {
					sayInstead(tap, c.Addrs()[0], test.says, test.instead)
				}
				report, err := coldLocker(t, c, test.guard, redlock.WithDialer(tap.Dial)).Prepare(t.Context())
				require.NoError(t, err)
				v := report.Verdict
				assert.Equal(t, test.want, survivals{v.NodeLoss, v.Restart, v.Failover, v.Flush, v.FullMemory})
				assert.Regexp(t, test.advice, strings.TrimSpace(v.Advice+" "+v.AdviceFlags))
				assert.Equal(t, v.Failover == yes && name != "one server" && name != "one cache of three", v.NoReplicas)
			})
		})
	}
}

func TestCheckShowsThePauseUntilItEnds(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := coldLocker(t, c, redlock.WithFailoverGuard(time.Minute))
		assert.Equal(t, map[string]string{"prepare": "warning"}, levels(checked(t, l, c.Addrs()[0])))
		require.False(t, hasMarker(c.Node(0), ""), "an explicit guard does not make Check write")

		harness.Warm(t, l.Locker)
		found := checked(t, l, c.Addrs()[0])
		assert.Equal(t, map[string]string{"pause": "warning"}, levels(found))
		assert.Contains(t, found["pause"].Seen, "1m8s")
		assert.InDelta(t, 67500*time.Millisecond, found["pause"].Pause, float64(50*time.Millisecond), "Check itself takes half a second")
		time.Sleep(68 * time.Second)
		assert.Empty(t, checked(t, l, c.Addrs()[0]))
	})
}

func TestCheckSaysWhyTheGuardCannotWork(t *testing.T) {
	for reason, commands := range map[string][]string{"NOPERM no INFO": {"INFO"}, "NOGUARD no replication id": {"EVAL", "EVALSHA"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.Node(0).SetError(reason, commands...)
			found := checked(t, coldLocker(t, c, redlock.WithFailoverGuard(time.Minute)), c.Addrs()[0])
			assert.Contains(t, found["guard"].Seen, reason)
			assert.NotContains(t, found, "scripts")
		})
	}
}
