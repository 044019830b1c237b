// Package hedge runs attempts at one task side by side, and takes the first that succeeds.
//
// An attempt that has not ended in time may hang, or may only be slow. Starting over helps with the
// first, and would never end the second. So a new attempt begins, and the old one goes on.
package hedge

import (
	"context"
	"errors"
	"time"
)

// ErrPending is the result of a wait in which no attempt has ended.
var ErrPending = errors.New("no attempt has ended")

// A Group is the attempts at one task. One goroutine uses it, and must call Close.
type Group[T any] struct {
	// Interrupt, unless it is nil, ends a wait early when it has a value.
	Interrupt <-chan struct{}

	ctx     context.Context
	cancel  context.CancelFunc
	discard func(T)
	results chan result[T]

	started, running int
}

type result[T any] struct {
	attempt int
	value   T
	err     error
}

// New returns a group whose attempts end with ctx. discard gets the values that nobody has taken.
func New[T any](ctx context.Context, discard func(T)) *Group[T] {
	g := &Group[T]{discard: discard, results: make(chan result[T])}
	g.ctx, g.cancel = context.WithCancel(ctx)
	return g
}

// Start begins an attempt, which must return soon after its context has ended.
func (g *Group[T]) Start(try func(context.Context) (T, error)) {
	g.started++
	g.running++
	go func(attempt int) {
		value, err := try(g.ctx)
		g.results <- result[T]{attempt, value, err}
	}(g.started)
}

// Running reports whether there is an attempt whose result Await has not seen.
func (g *Group[T]) Running() bool { return g.running > 0 }

// Await returns the first success. It gives up after d, or when the newest attempt or the last
// running one fails. The error is then the latest failure during this wait, or [ErrPending].
func (g *Group[T]) Await(d time.Duration) (none T, err error) {
	timer := time.NewTimer(d)
	defer timer.Stop()

	for err = ErrPending; g.Running(); {
		select {
		case r := <-g.results:
			if g.running--; r.err == nil {
				return r.value, nil
			}
			if err = r.err; r.attempt == g.started {
				return none, err
			}
		case <-timer.C:
			return none, err
		case <-g.Interrupt:
			return none, err
		}
	}
	return none, err
}

// Close ends the attempts that are running, and waits for them.
func (g *Group[T]) Close() {
	for g.cancel(); g.Running(); g.running-- {
		if r := <-g.results; r.err == nil {
			g.discard(r.value)
		}
	}
}

// Race tries the candidates in order, and returns the first success. The next attempt begins when the
// newest has failed, or has had its head start. If all fail, Race returns their errors, in that order.
func Race[C, T any](ctx context.Context, candidates []C, headStart time.Duration, discard func(T), try func(context.Context, C) (T, error)) (none T, failures []error) {
	group, errs := New(ctx, discard), make([]error, len(candidates))
	defer group.Close()

	for i := 0; i < len(candidates) || group.Running(); i++ {
		if i < len(candidates) {
			group.Start(func(ctx context.Context) (value T, _ error) {
				value, errs[i] = try(ctx, candidates[i])
				return value, errs[i]
			})
		}
		if value, err := group.Await(headStart); err == nil {
			return value, nil
		}
	}
	return none, errs
}
