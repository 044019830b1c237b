package cluster_test

import (
	"errors"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// untagged returns a guarded Locker whose locks are in all slots, once every master is past its first pause.
func untagged(t *testing.T, c *servers.Cluster) *redlock.Locker {
	t.Helper()
	l := guarded(t, patience, c.Shards[1].Master.Addr(), redlock.WithKeyPrefix(""))
	for shard := range shards {
		awaitPause(t, l, nameIn(slotOn(shard, 0), "first"))
		agePauses(t, c.Shards[shard].Master)
	}
	return l
}

func awaitPause(t *testing.T, l *redlock.Locker, name string) {
	t.Helper()
	var err error
	require.Eventually(t, func() bool {
		_, err = l.TryAcquire(t.Context(), name)
		return err == nil || errors.As(err, new(*pool.PausedError))
	}, patience, poll)
	require.Error(t, err, "%s was granted", name)
}

// agePauses makes it look as if all pauses of a master had begun long ago.
func agePauses(t *testing.T, master *servers.Server) {
	t.Helper()
	const script = `for _, key in ipairs(redis.call('KEYS', '*~redlock:{*')) do
		if redis.call('TYPE', key).ok == 'zset' then
			for _, range in ipairs(redis.call('ZRANGE', key, 0, -1)) do
				local last = redis.call('ZSCORE', key, range)
				redis.call('ZADD', key, last, string.match(range, '^%d+') .. ' 1')
				if not string.find(range, ' 1$') then redis.call('ZREM', key, range) end
			end
		elseif not string.find(key, 'term$') then
			redis.call('SET', key, string.match(redis.call('GET', key), '^%w+') .. ' 1')
		end
	end`
	do(t, master, "EVAL", script, 0)
}

func TestWithoutAHashTagOnlyTheMasterThatHasLostLocksPauses(t *testing.T) {
	t.Parallel()
	c := start(t, 0)
	l := untagged(t, c)
	for shard := range shards {
		name := nameIn(slotOn(shard, 7), "fenced")
		hold(t, l, name, redlock.WithFencing(true))
		hold(t, l, nameIn(slotOn(shard, 8), "read"), redlock.WithShared(true))
		assert.Equal(t, int64(1), do(t, c.Shards[shard].Master, "EXISTS", name))
	}

	do(t, c.Shards[0].Master, "FLUSHALL")
	awaitPause(t, l, nameIn(slotOn(0, 7), "fenced"))
	for shard := 1; shard < shards; shard++ {
		_, err := l.TryAcquire(t.Context(), nameIn(slotOn(shard, 9), "other"))
		assert.NoError(t, err)
	}
}

func TestAHeldLockSurvivesTheRestartOfItsMaster(t *testing.T) {
	t.Parallel()
	c := start(t, 0)
	l, name := untagged(t, c), nameIn(slotOn(0, 7), "held")
	k := hold(t, l, name, redlock.WithFencing(true))

	require.NoError(t, c.Shards[0].Master.Restart())
	require.EventuallyWithT(t, func(c *assert.CollectT) { assert.NoError(c, k.Renew(t.Context())) }, patience, poll)
	token, err := redis.String(c.Shards[0].Master.Do("GET", name))
	require.NoError(t, err)
	assert.Equal(t, k.Token(), token)
}

// Only the first slot that a master receives changes its epoch, and so pauses all of it.
func TestASlotThatLeavesAPausedMasterDoesNotEscapeThePause(t *testing.T) {
	t.Parallel()
	c := start(t, 0)
	l, from, to := untagged(t, c), c.Shards[0].Master, c.Shards[1].Master
	require.NoError(t, servers.MoveSlot(slotOn(0, 1), from, to, 0))
	require.NoError(t, c.AwaitAgreement())
	time.Sleep(time.Second) // The proof expires.
	awaitPause(t, l, nameIn(slotOn(0, 1), "first"))
	agePauses(t, to)

	name := nameIn(slotOn(0, 2), "held")
	hold(t, l, name)
	do(t, from, "FLUSHALL")
	require.NoError(t, servers.MoveSlot(slotOn(0, 2), from, to, 0))

	awaitPause(t, l, name)
	for _, slot := range []int{slotOn(0, 1), slotOn(1, 7)} {
		_, err := l.TryAcquire(t.Context(), nameIn(slot, "other"))
		assert.NoError(t, err, "the receiver's other slots go on")
	}
}

// Without EXISTS, the script's first use of an undeclared key fails, as on a server that forbids those.
func TestAClusterThatRefusesTheGuardsKeysGetsTheAdviceToUseAHashTag(t *testing.T) {
	t.Parallel()
	c, err := servers.For(t).Cluster(1, 0, `rename-command EXISTS ""`)
	require.NoError(t, err)
	addr := c.Shards[0].Master.Addr()

	l := guarded(t, patience, addr, redlock.WithKeyPrefix("app:"))
	_, err = l.Acquire(t.Context(), "job", redlock.WithOutageTolerance(time.Hour))
	require.ErrorContains(t, err, `from "app:" to "{app}:"`)
	awaitPause(t, guarded(t, patience, addr, redlock.WithKeyPrefix("{app}:")), "job")
}
