package compat_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// testCluster runs the programs of r on a Redis Cluster, where side keys need hash tags.
func (r rollout) testCluster(t *testing.T) {
	c, err := servers.For(t).Cluster(2, 0)
	require.NoError(t, err)
	r.addrs, r.servers, r.slotted = []string{"redis+cluster://" + strings.Join(c.Addrs(), ",")}, nil, true
	for _, shard := range c.Shards {
		r.servers = append(r.servers, shard.Master)
	}
	r.inBothDirections(t, func(t *testing.T, r rollout) {
		t.Run("a holder excludes the other version", r.testExclusion)
		t.Run("the other version resumes a lock", r.testResume)
		t.Run("fencing numbers grow across versions", r.testFencing)
		t.Run("names with braces have the same side keys", r.testBraces)
		r.testSharing(t)
	})
}

func (r rollout) testBraces(t *testing.T) {
	from, to := r.start(t)
	tagged, unclosed := t.Name()+"{tag}", t.Name()+"{"
	stems := map[string]string{tagged: tagged, unclosed: slots.Tag(slots.Of(unclosed)) + unclosed}
	for name, stem := range stems {
		for _, p := range []*peer{from, to} {
			number := p.must("fence", name).Fence
			require.True(t, slices.ContainsFunc(r.servers, func(s server) bool {
				counter, _ := redis.Uint64(s.Do("GET", "redlock:fence:"+stem))
				return counter == number
			}), "the counter of %q is not %d", name, number)
			p.must("release", name)
		}
		for _, p := range []*peer{from, to} {
			r.awaitReader(t, 1, "redlock:readers:"+stem, p.must("read", name).Token)
		}
	}
}
