package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// readerPairs acquires and releases a shared lock that so many other readers hold.
func readerPairs(others int, addrs []string) subject {
	name, shared := freshName(), redlock.WithShared(true)
	open := func() (locks, error) {
		locker, err := redlock.New(addrs)
		if err != nil {
			return nil, err
		}
		for range others { // Their TTL outlasts the row.
			if _, err := locker.Acquire(context.Background(), name, shared, redlock.WithTTL(time.Minute)); err != nil {
				return nil, errors.Join(err, locker.Close())
			}
		}
		return &ours{locker: locker}, nil
	}
	return of(fmt.Sprintf("a reader beside %d", others), 1, open, func(ctx context.Context, l locks, _ int) error {
		k, err := l.(*ours).locker.TryAcquire(ctx, name, shared)
		if err != nil {
			return err
		}
		return k.Release(ctx)
	})
}
