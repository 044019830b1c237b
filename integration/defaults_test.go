package integration_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/redlock"
)

// losses has the ways in which a node forgets all its locks.
var losses = map[string]func(*testing.T, *nodes.Node){
	"restart": func(_ *testing.T, n *nodes.Node) { n.RestartEmpty() },
	"flush": func(t *testing.T, n *nodes.Node) {
		t.Helper()
		_, err := n.Do("FLUSHALL")
		assert.NoError(t, err)
	},
}

func TestWithNoOptionAMajorityThatForgotGrantsNothingUntilTheLockIsOver(t *testing.T) {
	t.Parallel()
	for name, loss := range losses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			assert.Zero(t, overlapAfter(t, loss), "the first lock was still valid when the second was granted")
		})
	}
}

// If this control finds no overlap, the test above proves nothing.
func TestWithoutTheGuardAMajorityThatForgotGrantsTheLockAgain(t *testing.T) {
	t.Parallel()
	for name, loss := range losses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			assert.Positive(t, overlapAfter(t, loss, redlock.WithoutGuard()))
		})
	}
}

// overlapAfter cuts a holder off from five nodes, and makes three of them lose their data. It returns
// for how long that holder's lock is still valid when a rival gets it. The Lockers have only the given
// options.
func overlapAfter(t *testing.T, loss func(*testing.T, *nodes.Node), opts ...redlock.Option) time.Duration {
	t.Helper()
	c := nodes.Start(t, 5)
	open := func(addrs []string) *redlock.Locker {
		l, err := redlock.New(addrs, opts...)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, l.Close()) })
		return l
	}
	cable := proxy.Front(t, c.Addrs())
	holder, veteran := open(cable.Addrs()), open(c.Addrs())

	// A busy Docker engine can take half a minute for the restarts. The later tries allow for that.
	for _, ttl := range []time.Duration{redlock.DefaultTTL, 30 * time.Second, 90 * time.Second} {
		// The veteran has seen the nodes grant locks, so it must notice by itself that they forget.
		warm, err := veteran.Acquire(t.Context(), "warm-up", redlock.WithTTL(ttl))
		require.NoError(t, err)
		releasedOrLate(t, warm)
		first, err := holder.Acquire(t.Context(), "job", redlock.WithTTL(ttl))
		require.NoError(t, err)

		for _, p := range cable {
			p.Refuse()
		}
		var accidents sync.WaitGroup
		for _, n := range c.Nodes()[:3] {
			accidents.Go(func() { loss(t, n) })
		}
		accidents.Wait()

		if first.Validity() > ttl/3 {
			return overlapWith(t, first, ttl, veteran, open(c.Addrs()))
		}
		t.Log("the restarts took so long that the lock would end before a rival could get it")
		for _, p := range cable {
			p.Heal()
		}
	}
	require.FailNow(t, "the machine is too busy to restart nodes within a TTL")
	return 0
}

// overlapWith lets all rivals wait for the lock, and returns the most that first had left at a grant.
func overlapWith(t *testing.T, first *redlock.Lock, ttl time.Duration, rivals ...*redlock.Locker) time.Duration {
	t.Helper()
	overlaps := make([]time.Duration, len(rivals))
	var wg sync.WaitGroup
	for i, l := range rivals {
		wg.Go(func() {
			second, err := l.Acquire(t.Context(), "job", redlock.WithTTL(ttl))
			if assert.NoError(t, err, "a call without a limit waits out a pause") {
				overlaps[i] = first.Validity()
				_ = second.Release(t.Context()) // If it fails, the other rival waits for the TTL.
			}
		})
	}
	wg.Wait()
	return slices.Max(overlaps)
}
