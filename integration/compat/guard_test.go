package compat_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"
)

// testGuard uses one node, and dates its marker back instead of waiting for the pause to pass.
func (r rollout) testGuard(t *testing.T) {
	const pause = (time.Hour + 3*time.Second) * 5 / 4
	node, prefix := r.servers[0], t.Name()+":"
	marker := "redlock:guard:" + prefix
	start := func(program string) *peer { return startPeer(t, program, r.addrs[:1], "GUARDED_PREFIX="+prefix) }
	requirePause := func(p *peer, verb string, want time.Duration) {
		t.Helper()
		p.send(verb, "job")
		refusal := p.receive()
		require.InDelta(t, want.Minutes(), refusal.Pause.Minutes(), 5, "%+v", refusal)
	}
	readMarker := func() string {
		t.Helper()
		value, err := redis.String(node.Do("GET", marker))
		require.NoError(t, err)
		return value
	}

	requirePause(start(r.from), "try", pause)
	var replicationID string
	var since int64
	_, err := fmt.Sscan(readMarker(), &replicationID, &since)
	require.NoError(t, err)
	backdate := func(by time.Duration) string {
		t.Helper()
		value := fmt.Sprint(replicationID, " ", since-by.Milliseconds())
		_, err := node.Do("SET", marker, value)
		require.NoError(t, err)
		return value
	}

	halfway := backdate(pause / 2)
	for _, verb := range []string{"try", "read"} {
		requirePause(start(r.to), verb, pause/2)
	}
	require.Equal(t, halfway, readMarker(), "the other version began the pause again")

	over := backdate(pause + time.Minute)
	holder, contender := start(r.from), start(r.to)
	holder.must("try", "job")
	contender.refused("try", "job")
	holder.must("release", "job")
	contender.must("try", "job")
	require.Equal(t, over, readMarker())
}
