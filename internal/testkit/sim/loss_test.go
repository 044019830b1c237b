package sim_test

import (
	"context"
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// The episodes in this file take the keys of some locks away, and judge how soon the holders know.
// The locks have a TTL for which no renewal comes in time.

// watched returns n locks of a new client, which watches them.
func (f *fleet) watched(n int) (locks []*redlock.Lock) {
	l, b := f.join(f.random.IntN(f.nodes)), f.newBatch()
	defer b.release()
	for i := range n {
		k, err := l.Acquire(context.Background(), b.name(i), f.role(i, redlock.WithTTL(lasting), redlock.WithAutoRenew(true))...)
		if err != nil {
			f.violated("a free name is not granted: %v", err)
			continue
		}
		k.Done()
		locks = append(locks, k)
	}
	time.Sleep(f.span + between(f.random, 0, 2*time.Second))
	return locks
}

// requireTold judges that all holders know of their loss once the bound has passed. A routine check
// that was in flight may have found a quorum just in time and restored it, and then nothing is lost.
func (f *fleet) requireTold(locks []*redlock.Lock, bound time.Duration, since string) {
	time.Sleep(bound)
	inFlight := checkTurns
	for _, k := range locks {
		switch {
		case errors.Is(k.Err(), redlock.ErrLost):
		case inFlight > 0 && f.keepers(k) > f.nodes/2:
			inFlight--
		default:
			f.tally("not told", "the holder of %d locks still relies on %s, %v after %s", len(locks), k.Name(), bound, since)
		}
	}
	for _, k := range locks {
		_ = k.Release(context.Background()) // It returns the loss.
	}
}

// keepers returns how many nodes have the key of a lock.
func (f *fleet) keepers(k *redlock.Lock) (nodes int) {
	for node := range f.nodes {
		f.cluster.Node(node).Store(func(s *sim.Store) {
			if _, has := s.Holders(k.Name())[k.Token()]; has {
				nodes++
			}
		})
	}
	return nodes
}

// someMajority returns a majority of the nodes, or more.
func (f *fleet) someMajority() []int { return f.someNodes(f.nodes - f.random.IntN(f.nodes/2+1)) }

// deleteKeys deletes the keys of a client's one or two locks. The half second is promised for round
// trips of up to 100 ms.
func (f *fleet) deleteKeys() {
	locks := f.watched(1 + f.random.IntN(2))
	for node := range f.nodes {
		f.cluster.Node(node).Store(func(s *sim.Store) {
			for _, k := range locks {
				s.Delete(k.Name())
			}
		})
	}
	f.requireTold(locks, max(time.Second/2, checkEvery+f.span+f.timeFor(10)), "its keys were deleted")
}

// forgetLocks restarts a majority at once, without data. For each batch of checks the client may
// take twice the time of its replies. Nodes reconnect one by one, so two sweeps may be needed.
func (f *fleet) forgetLocks() {
	const sweepBatch = 8
	handshakes := 5*f.span + f.timeFor(20*len(f.lockers))
	n := 20 + f.random.IntN(100)
	locks, nodes := f.watched(n), f.someMajority()
	f.inflict(wipe, nodes...)()
	sweep := time.Duration(n/sweepBatch+1) * 2 * (f.span + f.timeFor(sweepBatch))
	f.requireTold(locks, handshakes+2*sweep, "a majority restarted")

	// The Locker keeps its next locks.
	f.hold(f.lockers, 5).release()
}
