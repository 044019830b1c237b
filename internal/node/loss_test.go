package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

func TestHoldersLearnThatTheNewMasterOfASlotLacksTheirKeys(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(2, 0)
	require.NoError(t, err)
	l := locker(t, c.Addrs()[0])
	const patience = 30 * time.Second
	locks := make([]*redlock.Lock, 400) // Routine checks would need 80 seconds.
	for i := range locks {
		locks[i], err = l.TryAcquire(t.Context(), fmt.Sprint("{b}", i), redlock.WithTTL(time.Hour))
		require.NoError(t, err)
		locks[i].Done()
	}

	from, to := c.Shards[0].Master, c.Shards[1].Master
	id, err := redis.String(to.Do("CLUSTER", "MYID"))
	require.NoError(t, err)
	slot := do(t, to, "CLUSTER", "KEYSLOT", "b")
	do(t, to, "CLUSTER", "SETSLOT", slot, "IMPORTING", do(t, from, "CLUSTER", "MYID"))
	do(t, to, "CLUSTER", "SETSLOT", slot, "NODE", id) // The old master drops the keys when it hears of this.

	timeout := time.After(patience)
	for i, k := range locks {
		select {
		case <-k.Done():
		case <-timeout:
			require.FailNow(t, "a holder was not told", "lock %d", i)
		}
	}
}

func TestAReplicaThatLacksTheKeysEndsNoLock(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"+info", "-info"} {
		t.Run(rule, func(t *testing.T) { t.Parallel(); checkOnALaggingReplica(t, rule) })
	}
}

func checkOnALaggingReplica(t *testing.T, rule string) {
	t.Helper()
	s, err := servers.For(t).Server("user app on >secret ~* &* +@all " + rule)
	require.NoError(t, err)
	l := locker(t, "redis://app:secret@"+s.Addr())
	var locks []*redlock.Lock
	for _, shared := range []bool{false, true} {
		k, err := l.TryAcquire(t.Context(), fmt.Sprint("shared ", shared), redlock.WithTTL(time.Hour), redlock.WithShared(shared))
		require.NoError(t, err)
		locks = append(locks, k)
	}
	master, err := servers.For(t).Server()
	require.NoError(t, err)
	do(t, master, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	do(t, s, "REPLICAOF", "127.0.0.1", portOf(master))
	require.NoError(t, servers.Await("the replica to drop its keys", func() (bool, error) {
		keys, err := redis.Int(s.Do("DBSIZE"))
		return err == nil && keys == 0, nil
	}))

	for _, k := range locks {
		k.Done()
	}
	require.NoError(t, servers.Await("several checks", func() (bool, error) {
		info, err := s.Info()
		var refusals int
		_, _ = fmt.Sscanf(info["errorstat_READONLY"], "count=%d", &refusals) // It is absent at first.
		return refusals >= 8 || locks[0].Err() != nil || locks[1].Err() != nil, err
	}))
	for _, k := range locks {
		require.NoError(t, k.Err())
	}

	do(t, s, "REPLICAOF", "NO", "ONE")
	for _, k := range locks {
		require.Eventually(t, func() bool { return k.Err() != nil }, time.Minute, 10*time.Millisecond, "a master's word counts")
	}
}
