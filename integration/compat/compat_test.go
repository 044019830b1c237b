package compat_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
)

// versions are those that the current code must share nodes with. Each release adds one.
var versions = []struct {
	commit string
	queues bool // whether its waiters queue on the nodes
}{
	{commit: "f915caf10f231a0a4e61f1529c505b7c54ea014d"},
	{commit: "866e4ad4b258f7e880a7f66dd54a448ed8c325a7", queues: true},
}

func TestEarlierVersionsShareLocksQueuesAndCountersWithThisOne(t *testing.T) {
	kind, err := nodes.Backend()
	require.NoError(t, err)
	if kind == nodes.Embedded {
		unavailable(t, "real nodes need redis-server or Docker")
	}
	current, c := buildPeer(t, repository), nodes.Start(t, 3)
	for _, v := range versions {
		t.Run(v.commit[:7], func(t *testing.T) {
			earlier := buildPeer(t, checkout(t, v.commit))
			upgrade := rollout{c, earlier, current}
			t.Run("readers and an earlier writer exclude each other", upgrade.testReaders)
			if v.queues {
				t.Run("readers and an earlier writer wake each other", upgrade.testReadersWaiting)
			}
			for direction, r := range map[string]rollout{"upgrade": upgrade, "rollback": {c, current, earlier}} {
				t.Run(direction, func(t *testing.T) {
					t.Run("a holder excludes the other version", r.testExclusion)
					t.Run("the other version resumes a lock", r.testResume)
					t.Run("fencing numbers grow across versions", r.testFencing)
					if v.queues {
						t.Run("waiters share a queue and are woken", r.testQueue)
					}
				})
			}
		})
	}
}

// A rollout replaces the program from with the program to. Its tests share the nodes, so each uses
// its own name as the name of the lock.
type rollout struct {
	nodes    *nodes.Cluster
	from, to string
}

func (r rollout) start(t *testing.T) (from, to *peer) {
	t.Helper()
	return startPeer(t, r.from, r.nodes), startPeer(t, r.to, r.nodes)
}

// awaitKey waits until exactly n nodes have the test's lock key. Operations return at a quorum,
// before the last node has executed them.
func (r rollout) awaitKey(t *testing.T, n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		found := 0
		for _, node := range r.nodes.Nodes() {
			if slices.Contains(node.Keys(), t.Name()) {
				found++
			}
		}
		return found == n
	}, patience, 5*time.Millisecond, "the key is not on %d nodes", n)
}

// awaitQueue waits for a queue of n waiters, and returns when each arrived, in microseconds. Their
// names would not identify them: a name changes with each subscription.
func (r rollout) awaitQueue(t *testing.T, n int) (arrivals []int64) {
	t.Helper()
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(r.nodes.Nodes(), func(node *nodes.Node) bool {
			waiters, err := redis.Int64Map(node.Do("ZRANGE", "redlock:queue:"+t.Name(), 0, -1, "WITHSCORES"))
			arrivals = slices.Sorted(maps.Values(waiters))
			return err == nil && len(waiters) == n
		})
	}, patience, 5*time.Millisecond, "no node has a queue of %d", n)
	return arrivals
}

func (r rollout) testExclusion(t *testing.T) {
	holder, contender := r.start(t)
	holder.must("try", t.Name())
	contender.send("try", t.Name())
	refusal := contender.receive()
	require.True(t, refusal.Taken, "%+v", refusal)

	holder.must("renew", t.Name())
	holder.must("release", t.Name())
	r.awaitKey(t, 0)
	contender.must("try", t.Name())
}

func (r rollout) testResume(t *testing.T) {
	holder, successor := r.start(t)
	token := holder.must("try", t.Name()).Token
	r.awaitKey(t, r.nodes.Len())
	holder.kill()

	successor.must("resume", t.Name(), token)
	successor.must("renew", t.Name())
	successor.must("release", t.Name())
	r.awaitKey(t, 0)
}

func (r rollout) testFencing(t *testing.T) {
	// Numbers also grow with the clock. With counters far ahead of it, a number can only grow if
	// each version reads what the other wrote.
	last := uint64(1 << 52)
	for _, node := range r.nodes.Nodes() {
		_, err := node.Do("SET", "redlock:fence:"+t.Name(), last)
		require.NoError(t, err)
	}
	from, to := r.start(t)
	for _, p := range []*peer{from, to, from} {
		number := p.must("fence", t.Name()).Fence
		require.Greater(t, number, last)
		last = number
		p.must("release", t.Name())
		r.awaitKey(t, 0)
	}
}

// connect returns when p knows all servers. Before that, it may choose another node for a queue.
func (r rollout) connect(t *testing.T, p *peer, label string) {
	t.Helper()
	name := t.Name() + "/" + label
	p.must("try", name)
	for _, node := range r.nodes.Nodes() {
		require.Eventually(t, func() bool {
			held, _ := redis.Bool(node.Do("EXISTS", name))
			return held
		}, patience, 5*time.Millisecond)
	}
}

func (r rollout) testQueue(t *testing.T) {
	holder, first := r.start(t)
	holder.must("try", t.Name())
	r.awaitKey(t, r.nodes.Len())

	r.connect(t, first, "first")
	first.send("wait", t.Name())
	head := r.awaitQueue(t, 1)[0]
	const gap = 2 * time.Second
	time.Sleep(gap) // The order is only as exact as the delays of the joins.
	second := startPeer(t, r.from, r.nodes)
	r.connect(t, second, "second")
	second.send("wait", t.Name())
	arrivals := r.awaitQueue(t, 2)
	require.Greater(t, arrivals[1], head+gap.Microseconds()/2)
	require.InDelta(t, head, arrivals[0], float64(gap.Microseconds()/2), "the later waiter went to the head of the queue")

	// The queue is only a hint, so an attempt of the second waiter that is in flight could win.
	second.kill()
	holder.must("release", t.Name())
	require.Empty(t, first.receive().Error)
}
