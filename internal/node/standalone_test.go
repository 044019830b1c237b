package node_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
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
func TestADemotedMasterReportsNoHolder(t *testing.T) {
	for _, setting := range []string{"CONFIG SET replica-read-only yes", "CONFIG SET replica-read-only no", "ACL SETUSER default -info"} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			g, err := servers.For(t).Group("locks", 0, 0)
			require.NoError(t, err)
			words := strings.Fields(setting)
			do(t, g.Master, words[0], redis.Args{}.AddFlat(words[1:])...)
			before := locker(t, g.Master.Addr())
			_, err = before.TryAcquire(t.Context(), "held", redlock.WithTTL(time.Hour))
			require.NoError(t, err)
			do(t, g.Master, "REPLICAOF", "127.0.0.1", portOf(g.Master)) // It never syncs, and so keeps its keys.

			for _, l := range []*redlock.Locker{before, locker(t, g.Master.Addr())} {
				for _, opts := range [][]redlock.LockOption{nil, {redlock.WithFencing(true)}, {redlock.WithShared(true)}} {
					for _, name := range []string{"held", "free"} {
						_, err = l.TryAcquire(t.Context(), name, opts...)
						require.ErrorIs(t, err, redlock.ErrNoQuorum, name)
						require.ErrorContains(t, err, "READONLY", name)
					}
				}
			}
			require.Equal(t, []any{[]byte("held")}, do(t, g.Master, "KEYS", "*"))
			do(t, g.Master, "REPLICAOF", "NO", "ONE") // Otherwise Close waits in vain to delete the key.
		})
	}
}

// Such a waiter only surveys the permits, and a write does not show that replica.
func TestAWaiterForAPermitLearnsThatItsWritableMasterIsDemoted(t *testing.T) {
	t.Parallel()
	g, err := servers.For(t).Group("locks", 0, 0, "replica-read-only no")
	require.NoError(t, err)
	do(t, g.Master, "SET", "exports/1", "another holder", "EX", 3600)
	l, result := locker(t, g.Master.Addr()), make(chan error, 1)
	go func() {
		_, failed := semaphore.Acquire(t.Context(), l, "exports", 1, redlock.WithMaxWait(time.Minute), redlock.WithOutageTolerance(time.Second))
		result <- failed
	}()
	require.NoError(t, servers.Await("the waiter to queue", func() (bool, error) {
		return redis.Bool(g.Master.Do("EXISTS", "redlock:queue:exports/1..1"))
	}))
	do(t, g.Master, "REPLICAOF", "127.0.0.1", portOf(g.Master))
	require.ErrorContains(t, <-result, "READONLY")
}

func TestAMemberOfAClusterThatIsDownReportsNoHolder(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(1, 0, "cluster-allow-reads-when-down yes")
	require.NoError(t, err)
	member := c.Shards[0].Master
	do(t, member, "SET", "held", "another holder", "EX", 3600)
	do(t, member, "CLUSTER", "DELSLOTS", 0) // A cluster is down while any slot has no owner.
	require.NoError(t, servers.Await("the cluster to be down", func() (bool, error) {
		_, refused := member.Do("SET", "held", "", "NX")
		return refused != nil, nil
	}))

	_, err = locker(t, "redis+cluster://"+member.Addr()).TryAcquire(t.Context(), "held")
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	require.ErrorContains(t, err, "cluster is down")
}
