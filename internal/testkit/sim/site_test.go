package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// A guard is one of the two. It is set to a length of [siteGuard], or else it is the default.
type guard struct {
	name   string
	option redlock.Option  // It is nil for the default guard.
	pause  time.Duration   // A node grants nothing for so long after it may have lost keys.
	ttls   []time.Duration // The clients of random histories choose among these.
}

const (
	siteGuard = 10 * time.Second
	// secondFailover is the margin that the failover guard keeps, with the default delay.
	secondFailover = 4 * time.Second
	// siteLock is the name for which the clients of a site compete.
	siteLock = "a"
)

var (
	underRestartGuard  = guard{restartGuard, redlock.WithRestartGuard(siteGuard), siteGuard * 5 / 4, []time.Duration{2 * time.Second, siteGuard}}
	underFailoverGuard = guard{failoverGuard, redlock.WithFailoverGuard(siteGuard), siteGuard + 2*secondFailover, []time.Duration{2 * time.Second, siteGuard}}
)

// A site is a history of one lock under a guard, on caches that have replicas.
type site struct {
	oneLock
	guard   guard
	random  *rand.Rand // Only the goroutine that plays the history uses it.
	cluster *sim.Cluster
	pairs   []*sim.Pair

	ctx     context.Context // It ends with the history.
	cancel  context.CancelFunc
	clients sync.WaitGroup
	lockers []*redlock.Locker // The record's mutex guards it.
}

// newSite returns a site whose nodes grant locks at once. It must be called inside a bubble.
func newSite(seed uint64, g guard, nodes int) *site {
	s := &site{record: newRecord(seed), guard: g, random: rand.New(rand.NewPCG(seed, 0)), cluster: sim.NewCluster(nodes, seed)}
	s.title = fmt.Sprintf("%d nodes under the %s", nodes, g.name)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	for i := range nodes {
		s.cluster.Node(i).Store((*sim.Store).MakeCache)
		s.pairs = append(s.pairs, s.cluster.NewPair(i))
	}

	const firstUser = 99
	l := s.join(firstUser)
	_, _ = l.TryAcquire(s.ctx, "first use") // That begins the first pause.
	time.Sleep(time.Second)
	_ = l.Close()
	time.Sleep(g.pause + 2*time.Second)
	return s
}

// join returns the Locker of a new process. Under the default guard, the site gives it nothing but a dialer.
func (s *site) join(client int, options ...redlock.Option) *redlock.Locker {
	addrs := s.cluster.Addrs()
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		return s.pairs[slices.Index(addrs, addr)].Dial(ctx, client)
	}
	settings := []redlock.Option{redlock.WithDialer(dial)}
	if s.guard.option != nil {
		settings = append(settings, s.guard.option, silent, redlock.WithNodeTimeout(200*time.Millisecond),
			redlock.WithTTL(siteGuard), redlock.WithFencing(!s.unfenced), redlock.WithAutoRenew(true))
	}
	l, err := redlock.New(addrs, append(settings, options...)...)
	if err != nil {
		panic(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.lockers = append(s.lockers, l)
	return l
}

// hold takes the lock, which must be free, and gives it the time to reach all nodes.
func (s *site) hold(client int, l *redlock.Locker, options ...redlock.LockOption) *redlock.Lock {
	k, err := l.Acquire(s.ctx, siteLock, options...)
	if err != nil {
		panic(err)
	}
	s.acquired(client, k)
	time.Sleep(time.Second)
	return k
}

// try makes one attempt, and judges a lock that it gets.
func (s *site) try(client int, l *redlock.Locker, options ...redlock.LockOption) {
	k, err := l.TryAcquire(s.ctx, siteLock, options...)
	if err != nil {
		s.log("client", "%d: %v", client+1, err)
		return
	}
	s.acquired(client, k)
	_ = k.Release(context.Background())
}

// end stops the clients, and returns the history.
func (s *site) end() *record {
	s.cancel()
	s.clients.Wait()
	for _, l := range s.lockers {
		_ = l.Close()
	}
	time.Sleep(siteGuard) // Packets and stalled commands are still on their way.
	return &s.record
}

func (s *site) master(node int) *sim.Node { return s.pairs[node].Master() }

func (s *site) befalls(node int, what string) {
	s.log(fmt.Sprint("node ", node+1), "%s", what)
	s.count(what)
}

// evict makes a node evict these keys.
func (s *site) evict(node int, keys ...string) {
	s.master(node).Store(func(store *sim.Store) { store.Evict(keys...) })
	s.log(fmt.Sprint("node ", node+1), "evicts %v", keys)
	s.count("eviction")
}

func (s *site) someKeys(node int) (keys []string) {
	s.master(node).Store(func(store *sim.Store) { keys = store.SomeKeys(s.random) })
	return keys
}

// restart stops a node for some time. It comes back empty, or with its data.
func (s *site) restart(node int, down time.Duration, empty bool) {
	s.befalls(node, "stop")
	s.master(node).Stop()
	time.Sleep(down)
	if empty {
		s.befalls(node, "start without data")
		s.master(node).Start((*sim.Store).Flush)
	} else {
		s.befalls(node, "start with data")
		s.master(node).Start(nil)
	}
}

// flush empties a node, which keeps running.
func (s *site) flush(node int) {
	s.befalls(node, "flush")
	s.master(node).Store((*sim.Store).Flush)
}

// replace stops a master for good. After some time, its address leads to the replica.
func (s *site) replace(node int, down time.Duration) {
	s.befalls(node, "stop")
	s.master(node).Stop()
	time.Sleep(down)
	s.befalls(node, "promotion")
	s.pairs[node].Promote(nil)
}
