package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// A proxy can shard the keys, and answer INFO as one of its servers does.
var proxyWithInfo = &kind{name: "sharding proxy with INFO", shards: 2, mock: &mock{unknown: []string{"DBSIZE"}}}

// These proxies change INFO for clients, but not for scripts.
var (
	fakeUptime  = &kind{name: "proxy with its own uptime", mock: &mock{info: map[string]string{"uptime_in_seconds": "9000000"}}}
	fakeRunID   = &kind{name: "proxy with its own run id", mock: &mock{info: map[string]string{"run_id": "abc"}}}
	fakeReplica = &kind{name: "proxy that hides replicas", mock: &mock{info: map[string]string{"connected_slaves": "0"}}}
)

func TestCheckDoesNotBelieveWhatAScriptContradicts(t *testing.T) {
	for _, k := range []*kind{fakeUptime, fakeRunID, fakeReplica} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			s := k.start(t)
			if k == fakeReplica {
				s.addReplicas(t)
			}
			report, err := admin.Of(s.locker(t, redlock.WithRestartGuard(time.Minute))).Check(t.Context())
			require.NoError(t, err)
			assert.Equal(t, opaqueVerdicts.restartGuard, summary(report))
			assertAdviceThatHelps(t, report, true)
		})
	}
}

// verdicts lists what Check says of restarts, failovers, FLUSHALL and full memory, if eviction is off.
type verdicts struct {
	restartGuard  string
	failoverGuard string         // with a replica behind each server, unless the kind is a cluster
	nodeLoss      admin.Survival // of three instances
	opaque        bool           // Neither a guard nor a setting is known to help.
}

const (
	yes, unknown = admin.SurvivalYes, admin.SurvivalUnknown
	allYes       = "yes yes yes yes"
	byAddress    = "yes unknown yes yes" // Nothing shows how a plain address follows a failover.
	allUnknown   = "unknown unknown unknown unknown"
)

var (
	redisVerdicts   = verdicts{allYes, byAddress, yes, false}
	clusterVerdicts = verdicts{allYes, allYes, yes, false}
	opaqueVerdicts  = verdicts{allUnknown, "no no no unknown", yes, true}
	noInfoVerdicts  = verdicts{allUnknown, allUnknown, unknown, true}
)

var verdictsOf = map[string]verdicts{
	"Redis":                         redisVerdicts,
	"HAProxy":                       redisVerdicts,
	"ElastiCache, cluster mode off": redisVerdicts,
	"Redis Cluster":                 clusterVerdicts,
	"ElastiCache Serverless":        {"yes no no yes", allYes, yes, false}, // Without a hash tag, it refuses the guard.
	"twemproxy":                     noInfoVerdicts,
	"Older Envoy":                   noInfoVerdicts,
	"Envoy":                         {opaqueVerdicts.restartGuard, "no unknown no unknown", yes, true},
	"Redis Cloud, one shard":        opaqueVerdicts,
	"Redis Cloud, sharded":          opaqueVerdicts,
	proxyWithInfo.name:              opaqueVerdicts,
	"Azure Cache for Redis":         {opaqueVerdicts.restartGuard, "no unknown no unknown", yes, true},
	"Kvrocks":                       {opaqueVerdicts.restartGuard, opaqueVerdicts.failoverGuard, unknown, true},
	"Dragonfly":                     {redisVerdicts.restartGuard, byAddress, unknown, false},
}

func TestCheckSaysYesOnlyWhereItCanKnow(t *testing.T) {
	for _, k := range append(slices.Clone(kinds), proxyWithInfo) {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			want, evictionOff := verdictsOf[k.name], *k
			evictionOff.evicts = false
			s := evictionOff.start(t)
			check := func(l *redlock.Locker) *admin.Report {
				report, err := admin.Of(l).Check(t.Context())
				require.NoError(t, err)
				assertAdviceThatHelps(t, report, want.opaque)
				return report
			}

			assert.Equal(t, want.restartGuard, summary(check(s.locker(t, redlock.WithRestartGuard(time.Minute)))), "restart guard")

			three := check(lockerAt(t, strings.Join([]string{s.url(), evictionOff.start(t).url(), evictionOff.start(t).url()}, " ")))
			assert.Equal(t, want.nodeLoss, three.Verdict.NodeLoss)
			assert.Less(t, three.Worst(), admin.LevelError, "%v", three.Findings)

			if !k.cluster {
				s.addReplicas(t)
			}
			check(s.locker(t))
			guarded := s.locker(t, redlock.WithFailoverGuard(time.Minute), redlock.WithKeyPrefix("{locks}:"))
			assert.Equal(t, want.failoverGuard, summary(check(guarded)), "failover guard")
		})
	}
}

func summary(r *admin.Report) string {
	v := r.Verdict
	return fmt.Sprintf("%s %s %s %s", v.Restart, v.Failover, v.Flush, v.FullMemory)
}

func assertAdviceThatHelps(t *testing.T, r *admin.Report, opaque bool) {
	t.Helper()
	if !opaque {
		assert.NotContains(t, r.Verdict.Advice, "of your own")
		return
	}
	assert.Empty(t, r.Verdict.AdviceFlags)
	for _, f := range r.Findings {
		assert.NotRegexp(t, "Guard|remove the replicas|CONFIG SET", f.Fix)
	}
	if r.Worst() < admin.LevelError {
		assert.Contains(t, r.Verdict.Advice, "three independent Redis servers of your own")
	}
}

func (s *service) addReplicas(t *testing.T) {
	t.Helper()
	for _, master := range s.servers {
		_, err := servers.For(t).Server("masterauth "+password, "replicaof "+strings.Replace(master.Addr(), ":", " ", 1))
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			text, _ := master.Do("INFO", "replication")
			return strings.Contains(fmt.Sprintf("%s", text), "connected_slaves:1")
		}, patience, tick)
	}
}
