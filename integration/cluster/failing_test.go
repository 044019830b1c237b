package cluster_test

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func TestAFailedMasterAffectsOnlyItsNamesUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*servers.Server) error{
		"killed": (*servers.Server).Kill,
		"frozen": (*servers.Server).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const timeout = 2 * time.Second
			c := start(t, 1)
			shard, replica := c.Shards[0], c.Shards[0].Replicas[0]
			seed, other := shard.Master.Addr(), c.Shards[1].Master.Addr()
			busy := open(t, timeout, seed)
			callers := &crowd{t: t, lockers: []*redlock.Locker{busy, open(t, timeout, other)}}
			healthy := hold(t, busy, nameIn(slotOn(1, 0), "healthy"))
			callers.compete(nameIn(slotOn(1, 0), "busy"), 1, exclusively)
			callers.compete(nameIn(slotOn(2, 0), "busy"), 1, exclusively)
			quiet := map[*redlock.Locker]*redlock.Lock{}
			for slot, addr := range []string{seed, other} {
				l := open(t, timeout, addr)
				quiet[l] = hold(t, l, nameIn(slot, "held"))
				awaitReplication(t, shard, quiet[l].Name())
			}
			do(t, replica, "CONFIG", "SET", "cluster-replica-no-failover", "yes")
			suspectAfter(t, 3*time.Second, c.Shards...)

			require.NoError(t, fail(shard.Master))
			failures := make(chan error, len(quiet))
			for _, k := range quiet {
				go func() { failures <- k.Renew(t.Context()) }()
			}
			_, err := busy.TryAcquire(t.Context(), nameIn(0, "during"))
			require.ErrorIs(t, err, redlock.ErrNoQuorum)
			for range quiet {
				require.Error(t, <-failures)
			}
			require.NoError(t, healthy.Renew(t.Context()))
			callers.awaitTurns()

			after := nameIn(0, "after")
			do(t, replica, "CONFIG", "SET", "cluster-replica-no-failover", "no")
			awaitPromotion(t, replica)
			promoted := time.Now()
			hold(t, busy, after, redlock.WithOutageTolerance(patience)) // The default is under three node timeouts.
			t.Logf("a name worked %v after the promotion", time.Since(promoted))

			// A Locker that sends nothing finds the new master, too, so its next command does not fail.
			for l, k := range quiet {
				require.Eventually(t, func() bool { return l.Nodes()[0].State != pool.Suspect }, patience/4, poll)
				require.Eventually(t, func() bool { return k.Renew(t.Context()) == nil }, patience, poll)
				t.Logf("a held lock was renewed %v after the promotion", time.Since(promoted))
				require.NoError(t, k.Release(t.Context()))
			}
			callers.awaitTurns()
		})
	}
}

func TestAClusterHasOneVoteAmongNodesOfOtherKinds(t *testing.T) {
	t.Parallel()
	c, lab := start(t, 0), servers.For(t)
	plain, err := lab.Server()
	require.NoError(t, err)
	group, err := lab.Group("locks", 0, 1)
	require.NoError(t, err)
	on := func(member int) *redlock.Locker {
		return open(t, 5*time.Second, c.Addrs()[member], plain.Addr(), "redis+sentinel://"+group.Sentinels[0].Addr()+"/locks")
	}

	t.Run("it makes a quorum with one of them", func(t *testing.T) {
		callers := &crowd{t: t, lockers: []*redlock.Locker{on(0), on(1)}}
		require.NoError(t, plain.Kill())
		for shard := range shards {
			callers.compete(nameIn(slotOn(shard, 0), "busy"), 1, exclusively)
		}
		callers.awaitTurns()
	})

	require.NoError(t, group.Master.Kill())
	_, err = on(2).TryAcquire(t.Context(), "alone")
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
}

func TestTheFirstAttemptGetsPastFailedMembersOfTheURL(t *testing.T) {
	t.Parallel()
	c := start(t, 0)
	suspectAfter(t, time.Hour, c.Shards...) // the last master stays up without a majority
	killed, frozen, alive := c.Shards[0].Master, c.Shards[1].Master, c.Shards[2].Master
	require.NoError(t, killed.Kill())
	require.NoError(t, frozen.Freeze())
	for i, first := range []*servers.Server{killed, frozen} {
		l := open(t, 2*time.Second, "redis+cluster://"+first.Addr()+","+alive.Addr())
		k, err := l.TryAcquire(t.Context(), nameIn(slotOn(2, i), "first"))
		require.NoError(t, err)
		require.NoError(t, k.Release(t.Context()))
	}
}

func TestAFullShardIsLoggedOnceWhileTheOthersGrantLocks(t *testing.T) {
	t.Parallel()
	c := start(t, 0)
	var log bytes.Buffer
	l, err := redlock.New(c.Addrs()[:1], redlock.WithoutGuard(), redlock.WithNodeTimeout(10*time.Second),
		redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	require.NoError(t, err)
	defer l.Close()
	do(t, c.Shards[0].Master, "CONFIG", "SET", "maxmemory", 1)
	for i := range 3 {
		_, err := l.TryAcquire(t.Context(), nameIn(slotOn(0, i), "refused"))
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.NoError(t, hold(t, l, nameIn(slotOn(1, i), "granted")).Release(t.Context()))
	}
	require.NoError(t, l.Close())
	assert.Regexp(t, `^.*cannot vote.*OOM.*\n$`, log.String())
}
