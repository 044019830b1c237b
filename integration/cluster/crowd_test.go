package cluster_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

// A crowd is callers that compete for resources until the test ends.
type crowd struct {
	t         *testing.T
	lockers   []*redlock.Locker
	resources []*resource
}

// A resource fails the test if it has too many holders, or a fencing number does not grow.
type resource struct {
	name           string
	room           int64
	holders, turns atomic.Int64
	numbers        sync.Map // the last fencing number, by the name of the lock
}

type (
	work   = func(context.Context, *redlock.Lock) error
	recipe func(ctx context.Context, l *redlock.Locker, name string, fn work) error
)

func exclusively(ctx context.Context, l *redlock.Locker, name string, fn work) error {
	return l.Do(ctx, name, fn)
}

func (c *crowd) compete(name string, room int64, take recipe) {
	t, r := c.t, &resource{name: name, room: room}
	c.resources = append(c.resources, r)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	for _, l := range c.lockers {
		wg.Go(func() {
			for {
				err := take(t.Context(), l, name, func(_ context.Context, k *redlock.Lock) error {
					r.use(t, k)
					return nil
				})
				if t.Context().Err() != nil || !assert.NoError(t, err, name) {
					return
				}
			}
		})
	}
}

func (r *resource) use(t *testing.T, k *redlock.Lock) {
	t.Helper()
	assert.LessOrEqual(t, r.holders.Add(1), r.room, "holders of %s", r.name)
	if last, ok := r.numbers.Swap(k.Name(), k.FencingToken()); ok {
		assert.Greater(t, k.FencingToken(), last, r.name)
	}
	time.Sleep(poll)
	r.holders.Add(-1)
	r.turns.Add(1)
}

// awaitTurns waits until each resource has been used a few more times.
func (c *crowd) awaitTurns() {
	c.t.Helper()
	for _, r := range c.resources {
		enough := r.turns.Load() + 3
		require.Eventually(c.t, func() bool { return r.turns.Load() >= enough }, patience, poll, r.name)
	}
}
