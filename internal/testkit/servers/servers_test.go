package servers

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func requireRole(t *testing.T, s *Server, role string) {
	t.Helper()
	require.NoError(t, Await(role, func() (bool, error) {
		fields, err := s.Info()
		return fields["role"] == role, err
	}))
}

func TestABadSettingIsReportedWithTheLog(t *testing.T) {
	_, err := For(t).Server("nonsense 1")
	require.ErrorContains(t, err, "nonsense")
}

func TestSentinelsReplaceAFrozenMaster(t *testing.T) {
	t.Parallel()
	g, err := For(t).Group("locks", 1, 3, "requirepass secret")
	require.NoError(t, err)
	require.NoError(t, g.Master.Freeze())
	requireRole(t, g.Replicas[0], "master")
}

func TestAClusterGrowsAndReplacesAKilledMaster(t *testing.T) {
	t.Parallel()
	c, err := For(t).Cluster(3, 1)
	require.NoError(t, err)
	added, err := c.AddShard(0)
	require.NoError(t, err)
	_, err = added.Master.Do("GET", "k")
	require.ErrorContains(t, err, "MOVED")
	g := c.Shards[0]
	require.NoError(t, g.Master.Kill())
	requireRole(t, g.Replicas[0], "master")
	require.NoError(t, g.Master.Restart())
	requireRole(t, g.Master, "slave")
}

func TestAReinstalledServerKeepsOnlyItsAddress(t *testing.T) {
	t.Parallel()
	s, err := For(t).Server("requirepass secret", "appendonly yes", "appendfsync always")
	require.NoError(t, err)
	_, err = s.Do("SET", "k", "v")
	require.NoError(t, err)
	addr := s.Addr()
	require.NoError(t, s.Reinstall("appendonly yes"))
	require.Equal(t, addr, s.Addr())
	value, err := s.Do("GET", "k")
	require.NoError(t, err)
	require.Nil(t, value)
}
