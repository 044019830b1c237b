package redlockprom_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// work takes and gives back a lock every second, as well as it can.
func work(t *testing.T, locker *redlock.Locker, d time.Duration) {
	t.Helper()
	for range d / time.Second {
		if lock, err := locker.TryAcquire(t.Context(), "work"); err == nil {
			_ = lock.Release(t.Context())
		}
		time.Sleep(time.Second)
	}
}

func TestTheMarginIsHowManyNodesCanStillFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 5)
		c, read := newCollector(t)
		locker := newLocker(t, cluster, c)
		assert.InDelta(t, 5, read.value("redlock_nodes"), 0)
		assert.InDelta(t, 2, read.value("redlock_quorum_margin"), 0)
		for i, margin := range []float64{1, 0, -1} {
			cluster.Node(i).Stop()
			work(t, locker, 5*time.Second)
			assert.InDelta(t, margin, read.value("redlock_quorum_margin"), 0)
			assert.InDelta(t, 0, read.value("redlock_node_up{node="+cluster.Node(i).Addr()+"}"), 0)
			assert.InDelta(t, 1, read.value("redlock_node_up{node="+cluster.Node(4).Addr()+"}"), 0)
		}
		for i := range 3 {
			require.NoError(t, cluster.Node(i).Restart())
		}
		time.Sleep(5 * time.Second) // the Locker finds them by itself
		assert.InDelta(t, -1, read.value("redlock_quorum_margin"), 0, "they pause")
		time.Sleep(10 * time.Second)
		assert.InDelta(t, 2, read.value("redlock_quorum_margin"), 0)
	})
}

func TestAServerUnderTwoAddressesIsOneNodeToSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		c, read := newCollector(t)
		locker := newLocker(t, cluster, c, redlock.WithDialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == cluster.Node(1).Addr() {
				address = cluster.Node(0).Addr()
			}
			return cluster.Dial(ctx, network, address)
		}))
		work(t, locker, 2*time.Second)
		assert.InDelta(t, 0, read.value("redlock_quorum_margin"), 0)
		cluster.Node(2).Stop()
		work(t, locker, 2*time.Second)
		assert.InDelta(t, -1, read.value("redlock_quorum_margin"), 0)
	})
}

func TestANodeThatHangsIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		c, read := newCollector(t)
		locker := newLocker(t, cluster, c)
		cluster.Node(1).Hang()
		work(t, locker, 5*time.Second)
		assert.InDelta(t, 0, read.value("redlock_node_up{node="+cluster.Node(1).Addr()+"}"), 0)
		assert.InDelta(t, 0, read.value("redlock_quorum_margin"), 0)
	})
}

func TestANodeThatAnswersWithItsOwnErrorIsNotCounted(t *testing.T) {
	for text, want := range map[string]struct {
		kind   string
		margin float64
	}{
		"READONLY You can't write against a read only replica.":                                 {"readonly", 0},
		"OOM command not allowed when used memory > 'maxmemory'.":                               {"oom", 0},
		"ERR Error running script (call to f_1): @user_script:12: -MISCONF Redis is configured": {"misconf", 0},
		"ERR unknown command":         {"answer", 0},
		"WRONGTYPE Operation against": {"wrongtype", 1}, // of that name, not of the node

		// A slot that moves affects only its own locks.
		"ERR Attempted to access a non local key in a cluster node":                           {"cluster", 1},
		"ERR Script attempted to access a slot being trimmed":                                 {"cluster", 1},
		"ERR Unable to execute command 'del' in script because undeclared keys were accessed": {"cluster", 1},
	} {
		t.Run(want.kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := redlocktest.StartPiped(t, 3)
				c, read := newCollector(t)
				locker := newLocker(t, cluster, c)
				for i := range 2 {
					cluster.Node(i).SetDelay(time.Millisecond) // the third is heard first
				}
				node := cluster.Node(2)
				node.SetError(text, "SET", "EVALSHA", "EVAL")
				work(t, locker, 10*time.Second)
				assert.InDelta(t, want.margin, read.value("redlock_quorum_margin"), 0)
				assert.Positive(t, read.value("redlock_node_errors_total{kind="+want.kind+",node="+node.Addr()+"}"))
				assert.InDelta(t, 1, read.value("redlock_node_up{node="+node.Addr()+"}"), 0, "it answers")
				node.SetError("")
				work(t, locker, 10*time.Second)
				assert.InDelta(t, 1, read.value("redlock_quorum_margin"), 0, "it has granted since")
			})
		})
	}
}

// A node that is the slowest is not heard in time to show that it is well again.
func TestAnOldErrorIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		c, read := newCollector(t)
		locker := newLocker(t, cluster, c)
		for i := range 2 {
			cluster.Node(i).SetDelay(time.Millisecond)
		}
		cluster.Node(2).SetError("READONLY", "SET", "EVALSHA", "EVAL")
		work(t, locker, 10*time.Second)
		cluster.Node(2).SetError("")
		cluster.Node(2).SetDelay(50 * time.Millisecond)
		work(t, locker, 4*time.Minute)
		require.InDelta(t, 0, read.value("redlock_quorum_margin"), 0)
		work(t, locker, 2*time.Minute)
		assert.InDelta(t, 1, read.value("redlock_quorum_margin"), 0)
	})
}

func TestAQuarantineEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		c, read := newCollector(t)
		locker := newLocker(t, cluster, c, redlock.WithRestartGuard(time.Minute))
		quarantined := "redlock_node_quarantined{node=" + cluster.Node(0).Addr() + "}"
		require.InDelta(t, 0, read.value(quarantined), 0)
		require.NoError(t, cluster.Node(0).RestartEmpty())
		work(t, locker, 10*time.Second)
		assert.InDelta(t, 1, read.value(quarantined), 0)
		assert.InDelta(t, 0, read.value("redlock_quorum_margin"), 0)
		time.Sleep(time.Minute + time.Minute/4)
		assert.InDelta(t, 0, read.value(quarantined), 0)
		assert.InDelta(t, 1, read.value("redlock_quorum_margin"), 0)
	})
}

func TestANodeThatWasNeverReachedIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		cluster.Node(2).Stop()
		c, read := newCollector(t)
		newLocker(t, cluster, c)
		time.Sleep(5 * time.Second)
		assert.InDelta(t, 0, read.value("redlock_node_up{node="+cluster.Node(2).Addr()+"}"), 0)
	})
}

// plainLocker returns a Locker on some nodes of the cluster that nobody observes.
func plainLocker(t *testing.T, cluster *redlocktest.Cluster, addrs []string) *redlock.Locker {
	t.Helper()
	locker, err := redlock.New(addrs, redlock.WithDialer(cluster.Dial))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, locker.Close()) })
	return locker
}

func TestTheMarginOfAMoverIsThatOfTheWorseList(t *testing.T) {
	for name, prefix := range map[string]string{"shared nodes": "", "servers under two prefixes": "lock:"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := redlocktest.StartPiped(t, 5)
				c, read := newCollector(t)
				locker := newLocker(t, cluster, c, redlock.WithKeyPrefix(prefix), redlock.WithPrevious(plainLocker(t, cluster, cluster.Addrs()[2:])))
				assert.Subset(t, read.all(), map[string]float64{"redlock_nodes": 3, "redlock_quorum_margin": 1})

				cluster.Node(0).Stop()
				cluster.Node(1).Stop()
				work(t, locker, 5*time.Second)
				assert.Subset(t, read.all(), map[string]float64{"redlock_nodes": 5, "redlock_quorum_margin": 0})

				require.NoError(t, cluster.Node(0).Restart())
				require.NoError(t, cluster.Node(1).Restart())
				cluster.Node(3).Stop()
				cluster.Node(4).Stop()
				work(t, locker, 15*time.Second) // The restarted nodes pause first.
				all, node := read.all(), "redlock_node_up{node="+cluster.Node(4).Addr()
				assert.Subset(t, all, map[string]float64{"redlock_nodes": 3, "redlock_quorum_margin": -1, node + "}": 0})
				_, twoSeries := all[node+" (previous)}"]
				assert.Equal(t, prefix != "", twoSeries)
			})
		})
	}
}

func TestAHolderWithAnotherNumberOfNodesIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := redlocktest.StartPiped(t, 3)
		c, read := newCollector(t)
		locker := newLocker(t, cluster, c)
		_, err := plainLocker(t, cluster, cluster.Addrs()[:1]).TryAcquire(t.Context(), "job")
		require.NoError(t, err)
		assert.InDelta(t, 0, read.value("redlock_nodes_differ_total"), 0)
		_, err = locker.TryAcquire(t.Context(), "job")
		require.NoError(t, err, "the lock has two holders")
		synctest.Wait()
		assert.InDelta(t, 1, read.value("redlock_nodes_differ_total"), 0)
	})
}

func TestOnlyANewHolderShowsThatAFullServerHasRecovered(t *testing.T) {
	c, read := newCollector(t)
	marginAfter := func(name string, vote redlock.NodeError) float64 {
		c.Observe(t.Context(), redlock.Attempted{Names: []string{name}, Votes: []redlock.NodeError{vote}})
		return read.value("redlock_quorum_margin")
	}
	assert.InDelta(t, -1, marginAfter("free", redlock.NodeError{Vote: redlock.VoteFailed, Err: errors.New("OOM")}), 0)
	assert.InDelta(t, -1, marginAfter("held", redlock.NodeError{Vote: redlock.VoteRefused}), 0)
	assert.InDelta(t, 0, marginAfter("free", redlock.NodeError{Vote: redlock.VoteRefused}), 0)
}

func TestAHolderOfAnyNameShowsThatAReplicaHasGivenWayToAMaster(t *testing.T) {
	c, read := newCollector(t)
	c.Observe(t.Context(), redlock.Attempted{
		Names: []string{"exports/1"}, Votes: []redlock.NodeError{{Vote: redlock.VoteFailed, Err: errors.New("READONLY")}},
	})
	assert.InDelta(t, -1, read.value("redlock_quorum_margin"), 0)

	c.Observe(t.Context(), redlock.Attempted{Names: []string{"exports/2"}, Votes: []redlock.NodeError{{Vote: redlock.VoteRefused}}})
	assert.InDelta(t, 0, read.value("redlock_quorum_margin"), 0)
}
