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

// pause is the longest of a guarded peer: its guard, and what the failover guard adds.
const pause = time.Hour + 8*time.Second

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
	require.Greater(n.t, refusal.Pause, pause-lasted-5*time.Minute, "%+v", refusal)
	require.LessOrEqual(n.t, refusal.Pause, pause-lasted, "%+v", refusal)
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

// requireSharedPause checks that new processes of both versions obey a pause that the program from
// has begun, that none begins it again, and that they exclude each other afterwards.
func (n guardedNode) requireSharedPause(from, to string) {
	n.t.Helper()
	n.requirePause(from, "try", 0)
	halfway := n.backdate(pause / 2)
	for _, program := range []string{to, from} {
		n.requirePause(program, "try", pause/2)
		n.requirePause(program, "read", pause/2)
	}
	require.Equal(n.t, halfway, n.marker(), "the pause began again")

	over := n.backdate(pause/2 + time.Minute)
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
	n.requireSharedPause(r.from, r.to)
}

// testGuardedGroup uses a group that has had a failover.
func (r rollout) testGuardedGroup(t *testing.T) {
	lab := servers.For(t)
	master, err := lab.Server()
	require.NoError(t, err)
	sentinel, err := lab.Sentinel("locks", master.Addr(), 1, "sentinel config-epoch locks 3")
	require.NoError(t, err)
	n := guardedNode{t: t, addr: "redis+sentinel://" + sentinel.Addr() + "/locks", master: master, prefix: "lock:"}
	n.requireSharedPause(r.from, r.to)
}

func (r rollout) testGuardedCluster(t *testing.T) {
	c, err := servers.For(t).Cluster(1, 0)
	require.NoError(t, err)
	addr := "redis+cluster://" + strings.Join(c.Addrs(), ",")
	n := guardedNode{t: t, addr: addr, master: c.Shards[0].Master, prefix: slots.Tag(0) + ":"}
	n.requireSharedPause(r.from, r.to)
}
