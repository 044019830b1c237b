package servers

import (
	"errors"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
)

func TestSentinelsReplaceAMasterThatIsCutOff(t *testing.T) {
	t.Parallel()
	lab := For(t)
	network, err := lab.Network()
	if errors.Is(err, proxy.ErrNoAliases) {
		t.Skip(err)
	}
	require.NoError(t, err)
	g, err := lab.Group("locks", 1, 1)
	require.NoError(t, err)
	replica := g.Replicas[0]

	network.Cut([]*proxy.Party{g.Master.Party()}, []*proxy.Party{replica.Party(), g.Sentinels[0].Party()})
	_, err = g.Master.Do("SET", "k", "v")
	require.NoError(t, err)
	requireRole(t, replica, "master")
	replicated, err := redis.Bool(replica.Do("EXISTS", "k"))
	require.NoError(t, err)
	require.False(t, replicated)
}

func TestAClusterReplacesAMasterThatIsCutOff(t *testing.T) {
	t.Parallel()
	lab := For(t)
	network, err := lab.Network()
	if errors.Is(err, proxy.ErrNoAliases) {
		t.Skip(err)
	}
	require.NoError(t, err)
	c, err := lab.Cluster(3, 0, "cluster-replica-validity-factor 0")
	require.NoError(t, err)
	master := c.Shards[0].Master
	replica, err := c.AddReplica(master)
	require.NoError(t, err)

	majority := []*proxy.Party{replica.Party(), c.Shards[1].Master.Party(), c.Shards[2].Master.Party()}
	network.Cut([]*proxy.Party{master.Party()}, majority)
	requireRole(t, replica, "master")
	requireRole(t, master, "master") // No news has reached it.
	network.Heal()
	requireRole(t, master, "slave")
}
