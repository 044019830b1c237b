package node_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

func do(t *testing.T, s *servers.Server, command string, args ...any) any {
	t.Helper()
	reply, err := s.Do(command, args...)
	require.NoError(t, err)
	return reply
}

func portOf(s *servers.Server) string {
	_, port, _ := net.SplitHostPort(s.Addr())
	return port
}

func TestAWritableReplicaGrantsNothingUntilItIsPromoted(t *testing.T) {
	t.Parallel()
	g, err := servers.For(t).Group("locks", 1, 0, "replica-read-only no", `rename-command CONFIG ""`)
	require.NoError(t, err)
	l := locker(t, g.Replicas[0].Addr())
	_, err = l.TryAcquire(t.Context(), "job")
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	require.ErrorContains(t, err, "READONLY")

	do(t, g.Replicas[0], "REPLICAOF", "NO", "ONE")
	_, err = l.TryAcquire(t.Context(), "job")
	require.NoError(t, err)
}

func TestAWritableMasterGrantsNothingOnceItIsDemoted(t *testing.T) {
	t.Parallel()
	g, err := servers.For(t).Group("locks", 1, 0, "replica-read-only no")
	require.NoError(t, err)
	l := locker(t, g.Master.Addr())
	_, err = l.TryAcquire(t.Context(), "before")
	require.NoError(t, err)

	do(t, g.Replicas[0], "REPLICAOF", "NO", "ONE")
	do(t, g.Master, "REPLICAOF", "127.0.0.1", portOf(g.Replicas[0]))
	_, err = l.TryAcquire(t.Context(), "after")
	require.ErrorContains(t, err, "READONLY")
}
