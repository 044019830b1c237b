//go:build linux

package integration_test

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

var accidents = flag.Bool("accidents", false, "take held locks through failovers, with the settings of the manual's recipes")

// slowRecipe skips the test without -accidents, because it takes minutes and needs an idle machine.
func slowRecipe(t *testing.T, section manual.Section) *recipe {
	t.Helper()
	if !*accidents {
		t.Skip("make accidents runs this")
	}
	return readRecipe(t, section)
}

func TestARecipeKeepsLocksThroughFailoversByDNS(t *testing.T) {
	t.Parallel()
	r := slowRecipe(t, manual.OneRedisRecipe)
	const promotion, caches = 3 * time.Second, 15 * time.Second // The recipe allows for their sum.
	settings := append(r.settings(), "requirepass PASSWORD", "masterauth PASSWORD")
	g, err := r.lab.Group("", 1, 0, settings...)
	require.NoError(t, err)
	first, second := g.Master, g.Replicas[0]
	name := proxy.Front(t, []string{first.Addr()})[0]
	r.local = strings.NewReplacer("rediss://", "redis://", "redis.example.com:6379", name.Addr())
	promote := func(s *servers.Server) {
		r.order(s, "REPLICAOF NO ONE")
		time.Sleep(caches)
		name.Retarget(s.Addr())
	}

	r.holdThrough(func() {
		promote(second)
		host, port, _ := net.SplitHostPort(second.Addr())
		r.order(first, "REPLICAOF "+host+" "+port)
	}, func() {
		require.NoError(t, second.Kill())
		time.Sleep(promotion)
		promote(first)
	})
}

func TestARecipeKeepsLocksThroughFailoversBehindSentinels(t *testing.T) {
	t.Parallel()
	r := slowRecipe(t, manual.SentinelsRecipe)
	data, sentinels := r.startSentinels()
	r.holdThrough(func() {
		r.order(sentinels[0], "SENTINEL FAILOVER mymaster")
		// Writes that the promoted replica misses make the other one need a full copy.
		for range 100 {
			_, _ = data[0].Do("INCR", "visits") // The old master may be demoted by now.
			time.Sleep(20 * time.Millisecond)
		}
	}, func() {
		require.NoError(t, r.withLock(data[1:], "master").Kill())
	})
}

func TestARecipeKeepsLocksThroughFailoversInACluster(t *testing.T) {
	t.Parallel()
	r := slowRecipe(t, manual.ClusterRecipe)
	var replicas []*servers.Server
	for _, shard := range r.startCluster().Shards {
		replicas = append(replicas, shard.Replicas...)
	}
	r.holdThrough(
		func() { r.order(r.withLock(replicas, "slave"), "CLUSTER FAILOVER") },
		func() { require.NoError(t, r.withLock(replicas, "master").Kill()) })
}

func TestARecipeKeepsLocksThroughTheRestartAndCrashOfIndependentServers(t *testing.T) {
	t.Parallel()
	r := slowRecipe(t, manual.QuorumRecipe)
	three := r.startThree()
	const pause = redlock.DefaultTTL * 5 / 4
	time.Sleep(pause + time.Second) // New servers pause too.
	r.holdThrough(func() {
		require.NoError(t, three[0].Restart())
		time.Sleep(pause)
	}, func() {
		require.NoError(t, three[1].Kill())
	})
}

// holdThrough requires that a lock of the recipe's program and one of the command outlast each accident.
// So must a waiter of either kind, and a job that is due during the accident.
func (r *recipe) holdThrough(accidents ...func()) {
	t := r.t
	r.buildProgram()
	// The program ends with its input, unless it loses its lock. So does the command around it.
	holder := r.command("exec redlock run job -- ./program")
	holder.Stderr = os.Stderr
	in, err := holder.StdinPipe()
	require.NoError(t, err)
	out, err := holder.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, holder.Start())
	require.True(t, bufio.NewScanner(out).Scan(), "the program has got no lock")
	callers := []*exec.Cmd{holder, r.start("exec ./program"), r.start("exec redlock run job -- true")}
	time.Sleep(2 * time.Second) // for the locks to reach all servers
	for i, accident := range accidents {
		callers = append(callers, r.start(fmt.Sprintf("sleep 0.5; exec redlock run --once 50s ${REDLOCK_FAILOVER_GUARD:+--long-window} --wait ${REDLOCK_OUTAGE_TOLERANCE:-5s} due%d -- true", i)))
		accident()
		time.Sleep(r.ttl()) // No lock lasts this long without a renewal.
	}
	require.NoError(t, in.Close())
	for _, caller := range callers {
		assert.NoError(t, caller.Wait(), caller.Args)
	}
}

func (r *recipe) start(line string) *exec.Cmd {
	caller := r.command(line)
	caller.Stderr = os.Stderr
	require.NoError(r.t, caller.Start())
	return caller
}

// withLock returns the server that has a role and the command's lock.
func (r *recipe) withLock(candidates []*servers.Server, role string) *servers.Server {
	i := slices.IndexFunc(candidates, func(s *servers.Server) bool {
		fields, _ := s.Info()
		keys, _ := redis.Strings(s.Do("KEYS", "*job"))
		return fields["role"] == role && len(keys) > 0
	})
	require.GreaterOrEqual(r.t, i, 0, "no %s has the lock", role)
	return candidates[i]
}

func (r *recipe) order(s *servers.Server, line string) {
	words := strings.Fields(line)
	_, err := s.Do(words[0], redis.Args{}.AddFlat(words[1:])...)
	require.NoError(r.t, err, line)
}

// ttl returns the TTL of the recipe's clients.
func (r *recipe) ttl() time.Duration {
	if !strings.Contains(r.blocks["sh"][0], "REDLOCK_TTL=") {
		return redlock.DefaultTTL
	}
	return r.duration("TTL")
}

// duration returns the value of one of the recipe's variables.
func (r *recipe) duration(setting string) time.Duration {
	value, err := r.shell("printf $REDLOCK_" + setting)
	require.NoError(r.t, err, value)
	d, err := time.ParseDuration(value)
	require.NoError(r.t, err)
	return d
}
