package node_test

import (
	"net"
	"testing"
	"time"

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

// Whether a Locker knows of a demotion depends on which commands it has sent since. A waiter must
// get the same answer either way.
func TestADemotedMasterStillSaysWhoHoldsALock(t *testing.T) {
	for _, readOnly := range []string{"yes", "no"} {
		t.Run("replica-read-only "+readOnly, func(t *testing.T) {
			t.Parallel()
			g, err := servers.For(t).Group("locks", 0, 0, "replica-read-only "+readOnly)
			require.NoError(t, err)
			before := locker(t, g.Master.Addr())
			_, err = before.TryAcquire(t.Context(), "held", redlock.WithTTL(time.Hour), redlock.WithOwner("web1"))
			require.NoError(t, err)
			do(t, g.Master, "REPLICAOF", "127.0.0.1", portOf(g.Master)) // It never syncs, and so keeps its keys.

			for _, l := range []*redlock.Locker{before, locker(t, g.Master.Addr())} {
				for _, opts := range [][]redlock.LockOption{nil, {redlock.WithFencing(true)}, {redlock.WithShared(true)}} {
					_, err = l.TryAcquire(t.Context(), "held", opts...)
					require.ErrorIs(t, err, redlock.ErrTaken)
					require.ErrorContains(t, err, "web1")
					_, err = l.TryAcquire(t.Context(), "free", opts...)
					require.ErrorIs(t, err, redlock.ErrNoQuorum)
					require.ErrorContains(t, err, "READONLY")
				}
			}
			require.Equal(t, []any{[]byte("held")}, do(t, g.Master, "KEYS", "*"))
			do(t, g.Master, "REPLICAOF", "NO", "ONE") // Otherwise Close waits in vain to delete the key.
		})
	}
}
