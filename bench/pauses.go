package main

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// awaitFirstPauses waits until the default guard lets each list of new servers grant locks on all of its nodes.
func awaitFirstPauses(ctx context.Context, lists ...[]string) error {
	ctx, cancel := context.WithTimeout(ctx, 6*lockTTL)
	defer cancel()

	var wg sync.WaitGroup
	errs := make([]error, len(lists))
	for i, addrs := range lists {
		wg.Go(func() { errs[i] = awaitFirstPause(ctx, addrs) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func awaitFirstPause(ctx context.Context, addrs []string) (err error) {
	locker, err := redlock.New(addrs, redlock.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locker.Close()) }()

	// Each master of a cluster has a pause of its own, and so many names reach them all.
	var wg sync.WaitGroup
	errs := make([]error, 100)
	for i := range errs {
		wg.Go(func() { errs[i] = awaitAllVotes(ctx, locker, len(addrs)) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// awaitAllVotes takes locks until one has reached all nodes, because a bare quorum would have less to do.
func awaitAllVotes(ctx context.Context, locker *redlock.Locker, nodes int) error {
	for {
		k, err := locker.Acquire(ctx, freshName())
		if err != nil {
			return err
		}

		time.Sleep(nodeTimeout / 10)
		status, err := admin.Of(locker).Inspect(ctx, k.Name())
		if err = errors.Join(err, k.Release(ctx)); err != nil || status.HeldOn() == nodes {
			return err
		}
	}
}
