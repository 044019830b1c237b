package main

import (
	"context"
	"log"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// search must not lock the index again: it could wait for a rebuild that waits for it.
func search(ctx context.Context, _ *redlock.Lock) error { return work(ctx, "search") }

func rebuild(ctx context.Context, _ *redlock.Lock) error { return work(ctx, "rebuild") }

// work takes a second. ctx ends if the lock is lost.
func work(ctx context.Context, what string) error {
	log.Println(what, "begins")
	defer log.Println(what, "ends")
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
