package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// TestOfSimultaneousTriesOneWins judges promise 15, with every kind of try, while a minority of the
// nodes is down or hangs. Each caller is next to one node, so the votes often split.
func TestOfSimultaneousTriesOneWins(t *testing.T) {
	s := newSearch(t, 800, playTries)
	s.require(t, s.run(t))
	if isBroad() {
		for _, kind := range kindsOfTry {
			require.Positive(t, s.counts["split: "+kind.name], kind.name)
		}
	}
}

type kindOfTry struct {
	name string
	try  func(ctx context.Context, l *redlock.Locker, client int) (*redlock.Lock, error)
}

var kindsOfTry = []kindOfTry{
	{"TryAcquire", func(ctx context.Context, l *redlock.Locker, _ int) (*redlock.Lock, error) {
		return l.TryAcquire(ctx, jobName)
	}},
	{"no wait, with fencing", func(ctx context.Context, l *redlock.Locker, _ int) (*redlock.Lock, error) {
		return l.Acquire(ctx, jobName, redlock.WithMaxWait(0), redlock.WithFencing(true))
	}},
	{"one attempt", func(ctx context.Context, l *redlock.Locker, _ int) (*redlock.Lock, error) {
		return l.Acquire(ctx, jobName, redlock.WithMaxAttempts(1))
	}},
	{"several names", func(ctx context.Context, l *redlock.Locker, _ int) (*redlock.Lock, error) {
		return l.TryAcquireAll(ctx, []string{"a", "b"})
	}},
	{"readers and writers", func(ctx context.Context, l *redlock.Locker, client int) (*redlock.Lock, error) {
		return l.TryAcquire(ctx, jobName, redlock.WithShared(client%3 == 0))
	}},
	{"a permit", func(ctx context.Context, l *redlock.Locker, _ int) (*redlock.Lock, error) {
		return semaphore.TryAcquire(ctx, l, jobName, 1)
	}},
}

// A scramble is the history of some callers that try a free lock once.
type scramble struct {
	record
	cluster           *sim.Cluster
	random            *rand.Rand
	previous, current int // the lengths of the lists, which are the first nodes and the last ones
}

func playTries(seed uint64) *record {
	r := rand.New(rand.NewPCG(seed, 0))
	sizes := pick(r, []struct{ previous, current, all int }{
		{0, 3, 3}, {0, 3, 3}, {0, 5, 5}, {0, 5, 5}, {0, 7, 7}, {0, 7, 7}, {1, 1, 2}, {1, 3, 4}, {3, 3, 4}, {3, 3, 6}, {3, 5, 5},
	})
	h := &scramble{record: newRecord(seed), cluster: sim.NewCluster(sizes.all, seed), random: r, previous: sizes.previous, current: sizes.current}
	h.cluster.SetSteady()
	kind := pick(r, kindsOfTry)
	far := pick(r, []time.Duration{time.Millisecond, 5 * time.Millisecond, 40 * time.Millisecond})
	h.title = fmt.Sprintf("%s, nodes %+v, up to %v away", kind.name, sizes, far)

	lockers := make([]*redlock.Locker, pick(r, []int{2, 2, 3, 3, 5, 10}))
	cold := pick(r, []int{0, 0, 1, len(lockers)}) // So many connect only with their try, as the command does.
	for client := range lockers {
		lockers[client] = h.connect(client, far)
		if client >= cold {
			use(lockers[client], client)
		}
	}
	h.disableMinority(cold != 1) // The promise leaves out a mix of new and used Lockers beside a hung node.
	if noticer := len(lockers) - 1; noticer >= cold && r.IntN(2) == 0 {
		use(lockers[noticer], noticer)
	}

	locks := make([]*redlock.Lock, len(lockers))
	var callers sync.WaitGroup
	for client, l := range lockers {
		start := between(r, 0, far/2)
		callers.Go(func() {
			time.Sleep(start)
			locks[client] = h.try(kind, l, client)
		})
	}
	callers.Wait()
	h.judge(locks)
	for _, l := range lockers {
		_ = l.Close()
	}
	time.Sleep(time.Minute) // for packets that are on their way
	return &h.record
}

func (h *scramble) connect(client int, far time.Duration) *redlock.Locker {
	c, addrs := h.cluster, h.cluster.Addrs()
	near := h.random.IntN(c.Len())
	for node := range c.Len() {
		if node != near {
			c.Node(node).SetDistance(client, between(h.random, far/2, far))
		}
	}
	if h.previous == 0 {
		return mustConnect(c, client)
	}
	previous := mustConnectTo(c, addrs[:h.previous], client)
	_ = previous.Close()
	return mustConnectTo(c, addrs[c.Len()-h.current:], client, redlock.WithPrevious(previous))
}

// use lets a Locker learn the round trips and the health of the nodes.
func use(l *redlock.Locker, client int) {
	for range 2 {
		_ = l.Do(context.Background(), fmt.Sprint("other ", client), noWork)
		time.Sleep(time.Second)
	}
}

// disableMinority stops or hangs some nodes, and leaves a majority of each list.
func (h *scramble) disableMinority(mayHang bool) {
	spare := h.current / 2
	if h.previous > 0 {
		spare = min(spare, h.previous/2)
	}
	for _, node := range h.random.Perm(h.cluster.Len())[:spare] {
		switch fault := h.random.IntN(3); {
		case fault == 0:
			h.log("faults", "node %d is down", node+1)
			h.cluster.Node(node).Stop()
		case fault == 1 && mayHang:
			h.log("faults", "node %d hangs", node+1)
			h.cluster.Node(node).Hang()
		}
	}
}

func (h *scramble) try(kind kindOfTry, l *redlock.Locker, client int) *redlock.Lock {
	began := time.Now()
	k, err := kind.try(context.Background(), l, client)
	h.log(fmt.Sprint("client ", client+1), "after %v: %v", time.Since(began), err)
	switch {
	case time.Since(began) > 3*redlock.DefaultNodeTimeout:
		h.violated("a try took %v", time.Since(began))
	case err == nil:
	case !errors.Is(err, redlock.ErrTaken):
		h.violated("a majority has replied, and yet: %v", err)
	case strings.Contains(err.Error(), "held or wanted"):
		h.count("split: " + kind.name)
	}
	return k
}

func (h *scramble) judge(locks []*redlock.Lock) {
	var readers, writers int
	for _, k := range locks {
		switch {
		case k == nil:
		case k.Shared():
			readers++
		default:
			writers++
		}
	}
	if writers+min(readers, 1) != 1 {
		h.violated("%d writers and %d readers have got a free lock", writers, readers)
	}
}
