// Package lockctx says why a context has ended, and with which locks it is certain to end.
package lockctx

import (
	"context"
	"errors"
)

// Ended returns why ctx ended, or nil: its error, and its cause where
// that is something else.
func Ended(ctx context.Context) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); !errors.Is(cause, err) {
		return &endedError{err, cause}
	}
	return context.Cause(ctx)
}

// endedError begins with the cause, which tells more. Programs also look for "context canceled".
type endedError struct{ err, cause error }

func (e *endedError) Error() string   { return e.cause.Error() + ": " + e.err.Error() }
func (e *endedError) Unwrap() []error { return []error{e.err, e.cause} }
