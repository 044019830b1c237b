package main

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// init adds scheduled jobs, whose window outlasts any test.
func init() {
	doOnce = func(ctx context.Context, locker *redlock.Locker, name string) (bool, error) {
		return locker.DoOnce(ctx, name, 30*time.Minute, func(context.Context, *redlock.Lock) error { return nil })
	}
}
