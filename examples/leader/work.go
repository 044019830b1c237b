package main

import (
	"context"
	"log"

	"github.com/redquorum/go-redlock/redlock"
)

// work must return when ctx ends: another instance may lead. Where a late write does harm, let your
// database refuse numbers that are smaller than the largest so far.
func work(_ context.Context, term *redlock.Lock) error {
	log.Printf("%s leads, with number %d", term.Owner(), term.FencingToken())
	return nil
}
