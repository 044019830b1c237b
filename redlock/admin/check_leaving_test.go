package admin

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/admin/internal/probe"
)

func evicting(policy string) change {
	return func(f *facts) {
		f.Info["maxmemory"] = "1000"
		f.Info["maxmemory_policy"] = policy
	}
}

// onPreviousList returns a single server that the clients are leaving.
func onPreviousList(changes ...change) []*server {
	servers := soundFacts(1).servers(changes)
	servers[0].previous = servers[0].config
	servers[0].crew.leaving = true
	return servers
}

func allFindings(servers []*server) []Finding {
	return slices.Concat(servers[0].findings(), servers[0].crew.findings(), listFindings(servers))
}

func TestThePreviousListKeepsItsFindingsButGetsNoAdviceToStay(t *testing.T) {
	setups := map[string][]change{"slow Sentinels": {defaultSentinels, withTTL(10 * time.Second)}}
	for name, test := range ruleCases {
		setups[name] = test.changes
	}

	for name, changes := range setups {
		servers := onPreviousList(changes...)
		leaving := allFindings(servers)
		staying := allFindings(soundFacts(1).servers(changes))
		require.Len(t, leaving, len(staying), name)
		if err := servers[0].Failed.Scripts; refusal.Of(err) == refusal.Evicts || errors.As(err, new(*refusal.EvictedError)) {
			continue // Only a server that stays gives these refusals.
		}

		for i, f := range leaving {
			if f.What == "eviction" && servers[0].crew.heedsEviction {
				continue // The guard would pause the locks of the move too.
			}
			assert.NotRegexp(t, `With\w+Guard|noeviction|eviction (is )?off|appendonly|switching-to`, f.Fix, name)
			if !servers[0].guarded() {
				assert.NotContains(t, f.Fix, inSafeOrder, name)
			}

			f.Fix = staying[i].Fix
			assert.Equal(t, staying[i], f, name)
		}
	}
}

func TestCheckSaysWhatAnUnguardedPreviousNodeStillNeeds(t *testing.T) {
	lines := assumptions(onPreviousList(defaultSentinels))
	require.Len(t, lines, 1)
	assert.Regexp(t, "failover.*cancelled", lines[0])
	assert.NotContains(t, lines[0], "TTL")

	assert.Contains(t, onPreviousList(evicting("volatile-ttl"))[0].evictionFinding().Fix, "volatile-lru")

	inherited := onPreviousList(guarded, fails(probe.Failures{Scripts: redis.Error("NOGUARD")}))
	assert.Contains(t, inherited[0].lockingFinding().Fix, "--previous-failover-guard 0")
}

func TestASingleRedisThatCannotBeMadeSafeIsSentToThreeServers(t *testing.T) {
	const noGuard = redis.Error("NOGUARD")
	for name, changes := range map[string][]change{
		"a cache":                     {evicting("allkeys-lru")},
		"a cache that hides its rule": {shows("maxmemory_policy", ""), shows("evicted_keys", "5")},
		"a refused guard":             {guarded, fails(probe.Failures{Scripts: noGuard})},
		"a replica without a guard":   {withReplica, fails(probe.Failures{Guardable: noGuard})},
	} {
		servers := soundFacts(1).servers(changes)
		assert.Contains(t, judge(servers, allFindings(servers)).Advice, "three-servers.md", name)
	}
}

func TestTheFlagsForAMoveLeaveThePreviousListAsItIs(t *testing.T) {
	for _, test := range []struct {
		servers         []*server
		previous        config.Locker
		flags, runFlags string
	}{
		{
			servers: serversWith(t, 3, zeroGuard),
			flags:   "--restart-guard 10s --previous-restart-guard 0s",
		},
		{
			servers: serversWith(t, 1, zeroGuard, clustered),
			flags:   "--failover-guard 30s --previous-failover-guard 0s",
		},
		{
			servers:  serversWith(t, 1, zeroGuard, defaultSentinels),
			previous: config.Locker{Node: pool.Config{FailoverGuard: 30 * time.Second}},
			flags:    "--failover-guard 90s",
		},
		{
			servers:  serversWith(t, 3, zeroGuard+" TTL=60s"),
			previous: config.Locker{Node: pool.Config{RestartGuard: 10 * time.Second}},
			flags:    "--restart-guard 60s",
		},
	} {
		test.previous.Guard = config.ExplicitGuard
		test.servers[0].previous = &test.previous
		v := judge(test.servers, nil)
		assert.Equal(t, test.flags, v.AdviceFlags)
		assert.Equal(t, test.runFlags, v.AdviceRunFlags)
	}
}
