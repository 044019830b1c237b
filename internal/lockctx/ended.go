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

// endedError has the text of the cause alone, which tells more than "context canceled".
type endedError struct{ err, cause error }

func (e *endedError) Error() string   { return e.cause.Error() }
func (e *endedError) Unwrap() []error { return []error{e.err, e.cause} }
