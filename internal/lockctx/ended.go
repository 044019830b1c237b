// Package lockctx says why a context has ended, and with which locks it is certain to end.
package lockctx

import (
	"context"
	"errors"
	"fmt"
)

// Ended returns why ctx ended, or nil: its error, and its cause where
// that is something else.
func Ended(ctx context.Context) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); !errors.Is(cause, err) {
		return fmt.Errorf("%w: %w", err, cause)
	}
	return context.Cause(ctx)
}
