package integration_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/redlock"
)

// A contest is clients that want one lock again and again, each a Locker of its own, as in a process of its own.
type contest struct {
	t      *testing.T
	rounds []atomic.Int64 // of each client
	stop   context.CancelFunc
	all    sync.WaitGroup
}

const contended = "contended"

// compete begins a contest. Callers whose context ends try again.
func compete(t *testing.T, c *nodes.Cluster, clients int, limit func(context.Context) (context.Context, context.CancelFunc)) *contest {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	contest := &contest{t: t, rounds: make([]atomic.Int64, clients), stop: cancel}
	for i := range clients {
		l := newLocker(t, c, redlock.WithOutageTolerance(time.Minute))
		contest.all.Go(func() {
			for ctx.Err() == nil {
				limited, done := limit(ctx)
				k, err := l.Acquire(limited, contended)
				done()
				if err != nil {
					if !errors.Is(err, limited.Err()) {
						t.Error(err)
					}
					continue
				}
				contest.rounds[i].Add(1)
				_ = k.Release(context.WithoutCancel(ctx)) // a node may be down
			}
		})
	}
	t.Cleanup(contest.end)
	return contest
}

func (c *contest) end() {
	c.stop()
	c.all.Wait()
}

func (c *contest) total() (sum int) {
	for i := range c.rounds {
		sum += int(c.rounds[i].Load())
	}
	return sum
}

// progress waits until every client has held the lock a few times more.
func (c *contest) progress() {
	c.t.Helper()
	enough := make([]int64, len(c.rounds))
	for i := range c.rounds {
		enough[i] = c.rounds[i].Load() + 3
	}
	for i := range c.rounds {
		require.Eventually(c.t, func() bool { return c.rounds[i].Load() >= enough[i] }, 3*eventually, time.Millisecond,
			"client %d gets the lock no more", i)
	}
}

// What a hand-over costs does not depend on the machine, and hardly on the number of clients.
func TestAHandOverCostsTheSameForManyClients(t *testing.T) {
	for _, clients := range []int{2, 64} {
		t.Run(fmt.Sprint(clients), func(t *testing.T) {
			c := nodes.Start(t, 5)
			if c.Kind() == nodes.Embedded {
				t.Skip("embedded nodes do not count what scripts do")
			}
			contest := compete(t, c, clients, context.WithCancel)
			contest.progress() // all have connected, and wait
			// It is 38 if the machine has nothing else to do; 10 of them are the acquire script on five nodes: the call and
			// SET. On a busy machine some who are called come late, and others are called in vain.
			const most = 50
			require.EventuallyWithT(t, func(seen *assert.CollectT) {
				before, sent := contest.total(), commands(t, c)
				time.Sleep(2 * time.Second)
				acquired, sent := contest.total()-before, commands(t, c)-sent
				t.Logf("%d acquisitions, %d commands each", acquired, sent/max(1, acquired))
				assert.Positive(seen, acquired)
				assert.LessOrEqual(seen, sent, most*acquired)
			}, 3*eventually, time.Millisecond)
			contest.end()
		})
	}
}

func TestNobodyIsLeftOutWhenTheNodeWhereTheyQueueFails(t *testing.T) {
	for name, fault := range map[string]struct {
		kind nodes.Fault
		do   func(t *testing.T, n *nodes.Node)
	}{
		"killed":          {nodes.Killing, func(_ *testing.T, n *nodes.Node) { n.Kill() }},
		"restarted empty": {nodes.Forgetting, func(_ *testing.T, n *nodes.Node) { n.RestartEmpty() }},
		"stopped": {nodes.Pausing, func(t *testing.T, n *nodes.Node) {
			t.Helper()
			n.Pause()
			t.Cleanup(n.Resume) // or each Close waits for it
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := nodes.Start(t, 5)
			c.Require(fault.kind)
			contest := compete(t, c, 16, context.WithCancel)
			contest.progress()
			fault.do(t, queueNode(t, c))
			contest.progress()
			contest.end()
		})
	}
}

// A client of redsync that releases the lock calls nobody, and tries again at once. So it gets the lock far more often.
func TestClientsOfRedsyncLeaveNobodyOut(t *testing.T) {
	const clients, theirs = 12, 4
	c := nodes.Start(t, 5)
	contest := compete(t, c, clients, context.WithCancel)
	var taken atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	for range theirs {
		peer := newRedsync(t, c)
		all.Go(func() {
			for ctx.Err() == nil {
				m := peer.NewMutex(contended, redsync.WithTries(math.MaxInt))
				if m.LockContext(ctx) == nil {
					taken.Add(1)
					_, _ = m.Unlock()
				}
			}
		})
	}
	contest.progress()
	before, since := contest.total(), taken.Load()
	time.Sleep(2 * time.Second)
	contest.progress()
	t.Logf("each of ours had it %d times, each of redsync's %d times", (contest.total()-before)/clients, (taken.Load()-since)/theirs)
}

func TestNobodyWithAShortDeadlineIsLeftOut(t *testing.T) {
	c := nodes.Start(t, 5)
	contest := compete(t, c, 16, func(ctx context.Context) (context.Context, context.CancelFunc) {
		return context.WithTimeout(ctx, rand.N(100*time.Millisecond))
	})
	contest.progress()
}

// queueNode returns the node where the clients queue.
func queueNode(t *testing.T, c *nodes.Cluster) (found *nodes.Node) {
	t.Helper()
	require.Eventually(t, func() bool {
		for _, n := range c.Nodes() {
			if queue, err := redis.Bool(n.Do("EXISTS", "redlock:queue:"+contended)); err == nil && queue {
				found = n
			}
		}
		return found != nil
	}, eventually, time.Millisecond)
	return found
}

// commands returns how many commands the nodes have executed, those of scripts included.
func commands(tb testing.TB, c *nodes.Cluster) (sum int) {
	tb.Helper()
	for _, n := range c.Nodes() {
		text, err := redis.String(n.Do("INFO", "stats"))
		require.NoError(tb, err)
		processed, ok := info.Parse(text).Int("total_commands_processed")
		require.True(tb, ok)
		sum += int(processed)
	}
	return sum
}
