// This program takes a lock with the library.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

func main() {
	locker, err := redlock.New([]string{os.Getenv("REDLOCK_NODES")}, redlock.WithNodeTimeout(2*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	_, err = locker.TryAcquire(context.Background(), "installed")
	if err != nil {
		log.Fatal(err)
	}
}
