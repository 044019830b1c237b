// This program takes a lock that is reported to OpenTelemetry.
package main

import (
	"context"
	"log"
	"os"
	"time"

	redlockotel "github.com/redquorum/go-redlock/adapters/otel"
	"github.com/redquorum/go-redlock/redlock"
)

func main() {
	observer, err := redlockotel.New("installed")
	if err != nil {
		log.Fatal(err)
	}
	locker, err := redlock.New([]string{os.Getenv("REDLOCK_NODES")}, redlock.WithObserver(observer), redlock.WithNodeTimeout(2*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	_, err = locker.TryAcquire(context.Background(), "installed")
	if err != nil {
		log.Fatal(err)
	}
}
