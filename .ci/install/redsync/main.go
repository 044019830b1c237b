// This program takes a lock with redsync's API.
package main

import (
	"log"
	"os"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/goredis/v9"
)

func main() {
	client := redis.NewClient(&redis.Options{Addr: os.Getenv("REDLOCK_NODES")})
	err := redsync.New(goredis.NewPool(client)).NewMutex("installed").Lock()
	if err != nil {
		log.Fatal(err)
	}
}
