// This program takes a lock that a collector observes.
package main

import (
	"context"
	"log"
	"os"
	"time"

	redlockprom "github.com/redquorum/go-redlock/adapters/prometheus"
	"github.com/redquorum/go-redlock/redlock"
)

func main() {
	observed := redlock.WithObserver(redlockprom.New("installed"))
	locker, err := redlock.New([]string{os.Getenv("REDLOCK_NODES")}, observed, redlock.WithNodeTimeout(2*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	_, err = locker.TryAcquire(context.Background(), "installed")
	if err != nil {
		log.Fatal(err)
	}
}
