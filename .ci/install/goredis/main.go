// This program takes a lock with a go-redis client.
package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/redlock"
)

func main() {
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDLOCK_NODES")})
	locker, err := goredis.New([]*redis.Client{client}, redlock.WithNodeTimeout(2*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	_, err = locker.TryAcquire(context.Background(), "installed")
	if err != nil {
		log.Fatal(err)
	}
}
