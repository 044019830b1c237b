package cluster_test

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

const readerTTL = 2 * time.Second

func TestReadersKeepWritersOutWhileTheirSlotIsHalfMovedAndAfterwards(t *testing.T) {
	t.Parallel()
	c := start(t, 0)
	// The cases mostly wait, so all run at once, which t.Parallel would not allow.
	var wg sync.WaitGroup
	defer wg.Wait()
	slot := 0
	for first, key := range []string{"lock key", "list"} {
		// The entries in the list survive the first stall, only the list survives the second, and nothing the third.
		for _, stall := range []time.Duration{0, readerTTL * 5 / 4, 3 * readerTTL} {
			m := move{c.Shards[0].Master, c.Shards[1].Master, slot}
			slot++
			wg.Go(func() {
				t.Run(fmt.Sprint(key, " first, stalled for ", stall), func(t *testing.T) { m.testReaders(t, first, stall) })
			})
		}
	}
}

// A move takes a slot from one master to another.
type move struct {
	from, to *servers.Server
	slot     int
}

// keysOn returns the keys of the slot in alphabetical order.
func (m move) keysOn(t *testing.T, s *servers.Server) []string {
	t.Helper()
	keys, err := redis.Strings(s.Do("CLUSTER", "GETKEYSINSLOT", m.slot, 100))
	require.NoError(t, err)
	slices.Sort(keys)
	return keys
}

func (m move) testReaders(t *testing.T, firstKey int, stall time.Duration) {
	name, unfenced := nameIn(m.slot, "index"), redlock.WithFencing(false)
	l, writer := open(t, readerTTL/2, m.from.Addr()), open(t, patience, m.to.Addr())
	read := func() *redlock.Lock {
		return hold(t, l, name, unfenced, redlock.WithShared(true), redlock.WithTTL(readerTTL), redlock.WithAutoRenew(true))
	}
	stays, leavesDuring, leavesAfter := read(), read(), read()
	heldFor := func(d time.Duration) {
		t.Helper()
		for began, over := time.Now(), false; !over; time.Sleep(5 * poll) {
			over = time.Since(began) >= d
			_, err := writer.TryAcquire(t.Context(), name, unfenced)
			require.Positive(t, stays.Validity())
			require.ErrorIs(t, err, redlock.ErrTaken)
		}
	}

	keys := m.keysOn(t, m.from)
	require.Len(t, keys, 2)
	require.Equal(t, name, keys[0])
	do(t, m.to, "CLUSTER", "SETSLOT", m.slot, "IMPORTING", id(t, m.from))
	do(t, m.from, "CLUSTER", "SETSLOT", m.slot, "MIGRATING", id(t, m.to))
	migrate(t, m.from, m.to, keys[firstKey])
	require.NoError(t, leavesDuring.Release(t.Context()))
	heldFor(stall)

	// The reply is NOKEY if the list has expired.
	host, port, err := net.SplitHostPort(m.to.Addr())
	require.NoError(t, err)
	do(t, m.from, "MIGRATE", host, port, keys[1-firstKey], 0, patience.Milliseconds())
	do(t, m.to, "CLUSTER", "SETSLOT", m.slot, "NODE", id(t, m.to))
	do(t, m.from, "CLUSTER", "SETSLOT", m.slot, "NODE", id(t, m.to))
	require.NoError(t, leavesAfter.Release(t.Context()))
	heldFor(2 * readerTTL)

	require.NoError(t, stays.Release(t.Context()))
	require.Empty(t, m.keysOn(t, m.from))
	require.Empty(t, m.keysOn(t, m.to))
	_, err = writer.TryAcquire(t.Context(), name, unfenced)
	require.NoError(t, err)
}
