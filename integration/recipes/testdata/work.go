package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/witness"
	"github.com/redquorum/go-redlock/redlock"
)

// working has the locks under which a call of work runs. The witness takes calls with one lock for one holder.
var working sync.Map

// work takes the place of the example's. It reports each of its steps to the witness.
func work(ctx context.Context, lock *redlock.Lock) error {
	conn, err := redis.Dial("tcp", os.Getenv("WITNESS"))
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, twice := working.LoadOrStore(lock, true); twice {
		_, err := conn.Do("RPUSH", "violations", "two calls work under one lock at once")
		return err
	}
	defer working.Delete(lock)
	start := time.Now()
	w := witness.Client{Conn: conn, Name: fmt.Sprintf("%d.%p", os.Getpid(), lock)}
	defer w.Leave(lock)
	for ctx.Err() == nil && time.Since(start) < 500*time.Millisecond && w.Enter(lock) == nil {
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}
