package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestCheckAdvisesNoGuardThatTheDefaultMakesNeedless(t *testing.T) {
	for _, test := range []struct {
		nodes       int
		servers     change
		given, want string
	}{
		{1, unchanged, "", ""},
		{1, unchanged, "TTL=2h KEY_PREFIX=lock:", ""},
		{3, unchanged, "", ""},
		{1, clustered, "", ""},
		{1, withReplica, "KEY_PREFIX=lock:", "KEY_PREFIX=lock: TTL=90s OUTAGE_TOLERANCE=20s"},
		{1, withReplica, "TTL=30s OUTAGE_TOLERANCE=15s", "TTL=90s OUTAGE_TOLERANCE=20s"},
		{1, withReplica, "TTL=30s OUTAGE_TOLERANCE=15s FAILOVER_DELAY=2s", ""},
		{1, shows("master_replid2", "f1"), "", ""}, // It has no replica.
		{1, withReplica, "FAILOVER_DELAY=2s", "FAILOVER_DELAY=2s TTL=30s OUTAGE_TOLERANCE=15s"},
		{1, withReplica, "TTL=10s", ""},
		{1, watched(time.Second), "OUTAGE_TOLERANCE=1s", "OUTAGE_TOLERANCE=10s"},
		{1, defaultSentinels, "", "TTL=90s OUTAGE_TOLERANCE=40s"},
		{1, inCluster(15 * time.Second), "", "TTL=70s OUTAGE_TOLERANCE=30s"},
		{1, unchanged, "FAILOVER_DELAY=20s", "FAILOVER_DELAY=20s TTL=90s OUTAGE_TOLERANCE=40s"},
		{3, withReplica, "", "FAILOVER_GUARD=30s TTL=30s"}, // Plain addresses get only the restart guard.
	} {
		got := advisedVariables(judge(serversWith(t, test.nodes, test.given, test.servers), nil))
		assert.Equal(t, test.want, got, test.given)

		servers := serversWith(t, test.nodes, test.given+" "+got, test.servers)
		v := judge(servers, nil)
		assert.Empty(t, v.AdviceEnv+v.AdviceFlags+v.AdviceRunFlags+v.AdviceGo, "after %s", got)
		failover := SurvivalYes
		if n := servers[0]; n.replicated() && len(n.crew.members) == 0 { // No setting shows how a plain address fails over.
			failover = SurvivalUnknown
		}
		assert.Equal(t, []Survival{SurvivalYes, failover}, []Survival{v.Restart, v.Failover}, "after %s", got)
	}
}

func TestCheckAdvisesAnUnguardedClientToTurnTheDefaultOn(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		servers := serversWith(t, nodes, "NO_GUARD=true")
		v := judge(servers, nil)
		assert.Equal(t, SurvivalNo, v.Restart)
		assert.Equal(t, turnDefaultOn, v.Advice)
		assert.Empty(t, v.AdviceEnv+v.AdviceFlags+v.AdviceRunFlags+v.AdviceGo)
		assert.Contains(t, servers[0].persistenceFinding().Fix, turnDefaultOn)
	}
}

func TestTheURLOfSentinelsComesWithoutAGuard(t *testing.T) {
	v := judge(serversWith(t, 3, "", shows("redis_mode", "sentinel")), nil)
	assert.Equal(t, useSentinelURL, v.Advice)
	assert.NotContains(t, strings.ToLower(v.AdviceFlags+v.AdviceGo), "guard")
}

func TestTheDefaultGuardAssumesEqualLongTTLs(t *testing.T) {
	assert.Regexp(t, `above 10s is the same .* two holders; .* TTL of a recipe`, otherClientsAssumptions(serversWith(t, 1, "")))
	assert.Regexp(t, `above 10s is the same .* two holders]$`, otherClientsAssumptions(serversWith(t, 3, "")))
	assert.True(t, slices.ContainsFunc(assumptions(serversWith(t, 1, "", withReplica)), func(line string) bool {
		return strings.Contains(line, "pauses for 118s")
	}))
}
