package main

import (
	"log"
	"os"

	"github.com/redquorum/go-redlock/redlock"
)

// init makes the peer move from PREVIOUS_NODES, if that is set. MOVER is then the label of its locks.
func init() {
	addrs := os.Getenv("PREVIOUS_NODES")
	if addrs == "" {
		return
	}
	previous = func() []redlock.Option {
		locker, err := redlock.New([]string{addrs}, unguarded...)
		if err != nil {
			log.Fatal(err)
		}
		defer locker.Close()
		return []redlock.Option{redlock.WithPrevious(locker), redlock.WithOwner(os.Getenv("MOVER"))}
	}
}
