package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/witness"
	"github.com/redquorum/go-redlock/redlock"
)

// work takes the place of the example's. It reports each of its steps to the witness.
func work(ctx context.Context, lock *redlock.Lock) error {
	conn, err := redis.Dial("tcp", os.Getenv("WITNESS"))
	if err != nil {
		return err
	}
	defer conn.Close()
	start := time.Now()
	w := witness.Client{Conn: conn, Name: fmt.Sprintf("%d.%p", os.Getpid(), lock)}
	defer w.Leave(lock)
	for ctx.Err() == nil && time.Since(start) < 500*time.Millisecond && w.Enter(lock) == nil {
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}
