package compat_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// The pause of a guarded peer lasts an hour and a little, and up to a quarter more in earlier versions.
const shortestPause, longestPause = time.Hour, (time.Hour + 3*time.Second) * 5 / 4

// guardedNode is one node whose peers use the failover guard. Tests date its marker back instead of
// waiting for the pause to pass.
type guardedNode struct {
	t      *testing.T
	addr   string
	master server
	prefix string
}

func (n guardedNode) start(program string) *peer {
	return startPeer(n.t, program, []string{n.addr}, "GUARDED_PREFIX="+n.prefix)
}

// requirePause checks that a new process meets a pause that has lasted for about so long.
func (n guardedNode) requirePause(program, verb string, lasted time.Duration) {
	n.t.Helper()
	p := n.start(program)
	defer p.kill()
	p.send(verb, "job")
	refusal := p.receive()
	require.Greater(n.t, refusal.Pause, shortestPause-lasted-5*time.Minute, "%+v", refusal)
	require.LessOrEqual(n.t, refusal.Pause, longestPause-lasted, "%+v", refusal)
}

func (n guardedNode) marker() string {
	n.t.Helper()
	value, err := redis.String(n.master.Do("GET", "redlock:guard:"+n.prefix))
	require.NoError(n.t, err)
	return value
}

// backdate moves the start of the pause into the past, and returns the new marker.
func (n guardedNode) backdate(by time.Duration) string {
	n.t.Helper()
	var replicationID string
	var since int64
	_, err := fmt.Sscan(n.marker(), &replicationID, &since)
	require.NoError(n.t, err)
	value := fmt.Sprint(replicationID, " ", since-by.Milliseconds())
	_, err = n.master.Do("SET", "redlock:guard:"+n.prefix, value)
	require.NoError(n.t, err)
	return value
}

// requireSharedPause checks that new processes of both versions obey a pause that has just begun,
// that none begins it again, and that they exclude each other afterwards.
func (n guardedNode) requireSharedPause(from, to string) {
	n.t.Helper()
	halfway := n.backdate(shortestPause / 2)
	for _, program := range []string{to, from} {
		n.requirePause(program, "try", shortestPause/2)
		n.requirePause(program, "read", shortestPause/2)
	}
	require.Equal(n.t, halfway, n.marker(), "the pause began again")

	over := n.backdate(longestPause - shortestPause/2 + time.Minute)
	holder, contender := n.start(from), n.start(to)
	holder.must("try", "job")
	contender.refused("try", "job")
	holder.must("release", "job")
	contender.must("try", "job")
	holder.refused("try", "job")
	require.Equal(n.t, over, n.marker())
}

func (r rollout) testGuard(t *testing.T) {
	n := guardedNode{t: t, addr: r.addrs[0], master: r.servers[0], prefix: t.Name() + ":"}
	n.requirePause(r.from, "try", 0)
	n.requireSharedPause(r.from, r.to)
}

// testGuardedGroup uses a group that has had a failover.
func (r rollout) testGuardedGroup(t *testing.T, v version) {
	lab := servers.For(t)
	master, err := lab.Server()
	require.NoError(t, err)
	sentinel, err := lab.Sentinel("locks", master.Addr(), 1, "sentinel config-epoch locks 3")
	require.NoError(t, err)
	r.testUpgradeOfTheGuard(v, guardedNode{t: t, addr: "redis+sentinel://" + sentinel.Addr() + "/locks", master: master, prefix: "lock:"})
}

func (r rollout) testGuardedCluster(t *testing.T, v version) {
	c, err := servers.For(t).Cluster(1, 0)
	require.NoError(t, err)
	addr := "redis+cluster://" + strings.Join(c.Addrs(), ",")
	r.testUpgradeOfTheGuard(v, guardedNode{t: t, addr: addr, master: c.Shards[0].Master, prefix: slots.Tag(0) + ":"})
}

// testUpgradeOfTheGuard is for a master that Sentinels or the members of a cluster have chosen. If the
// earlier version v has stored no term, the first upgraded process begins one pause.
func (r rollout) testUpgradeOfTheGuard(v version, n guardedNode) {
	n.requirePause(r.from, "try", 0)
	if !v.moves {
		n.backdate(2 * longestPause)
		n.start(r.from).must("try", "before")
		n.requirePause(r.to, "try", 0)
	}
	n.requireSharedPause(r.from, r.to)
}
