package main

import (
	"context"
	"log"

	"github.com/redquorum/go-redlock/redlock"
)

// work must return an error when ctx ends: the lock may be lost, and another instance may work.
func work(_ context.Context, lock *redlock.Lock) error {
	log.Printf("%s writes the report", lock.Owner())
	return nil
}
