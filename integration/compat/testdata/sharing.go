package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// init adds readers and semaphores of two permits. If GUARDED_PREFIX is set, it also turns on the
// failover guard, with that key prefix.
func init() {
	if prefix := os.Getenv("GUARDED_PREFIX"); prefix != "" {
		options = append(options, redlock.WithKeyPrefix(prefix), redlock.WithFailoverGuard(time.Hour))
	}
	pauseOf = func(err error) time.Duration {
		if refusal := new(redlock.QuorumError); errors.As(err, &refusal) {
			return refusal.Pause
		}
		return 0
	}
	verbs["read"] = func(ctx context.Context, locker *redlock.Locker, name string) (*redlock.Lock, error) {
		return locker.TryAcquire(ctx, name, redlock.WithShared(true))
	}
	verbs["read-briefly"] = func(ctx context.Context, locker *redlock.Locker, name string) (*redlock.Lock, error) {
		return locker.TryAcquire(ctx, name, redlock.WithShared(true), redlock.WithTTL(5*time.Minute))
	}
	verbs["permit"] = func(ctx context.Context, locker *redlock.Locker, name string) (*redlock.Lock, error) {
		return permit(ctx, locker, name)
	}
	verbs["try-permit"] = func(ctx context.Context, locker *redlock.Locker, name string) (*redlock.Lock, error) {
		return permit(ctx, locker, name, redlock.WithMaxWait(0))
	}
	verbs["return"] = func(_ context.Context, _ *redlock.Locker, name string) (*redlock.Lock, error) {
		return nil, returnPermit[name]()
	}
}

// returnPermit ends the semaphore.Do that holds a permit of a name, and returns its result.
var returnPermit = map[string]func() error{}

func permit(ctx context.Context, locker *redlock.Locker, name string, opts ...redlock.LockOption) (*redlock.Lock, error) {
	granted, finish, done := make(chan *redlock.Lock), make(chan struct{}), make(chan error)
	go func() {
		done <- semaphore.Do(ctx, locker, name, 2, func(_ context.Context, permit *redlock.Lock) error {
			granted <- permit
			<-finish
			return nil
		}, opts...)
	}()
	select {
	case lock := <-granted:
		returnPermit[name] = func() error {
			close(finish)
			return <-done
		}
		return lock, nil
	case err := <-done:
		return nil, err
	}
}
