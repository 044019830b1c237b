// Package abandon stops waiting for calls that no context can interrupt, such as a read from a pipe,
// a terminal or a network file system.
package abandon

import "context"

// Await returns the result of f, or the cause of ctx if that ends first. Then f is abandoned, and
// its goroutine remains until it returns.
func Await[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()

	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, context.Cause(ctx)
	}
}
