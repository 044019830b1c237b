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
	previous, err := redlock.New([]string{addrs})
	if err != nil {
		log.Fatal(err)
	}
	defer previous.Close()
	options = append(options, redlock.WithPrevious(previous), redlock.WithOwner(os.Getenv("MOVER")))
}
