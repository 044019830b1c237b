package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A program that shares its settings with "redlock run". For three independent servers, start it with
// this variable:
//
//	export REDLOCK_NODES=redis1:6379,redis2:6379,redis3:6379
func ExampleNewFromEnv() {
	locker, err := redlock.NewFromEnv()
	if err != nil {
		log.Print(err) // It names the variable that is missing or wrong.
		return
	}
	defer locker.Close()

	err = locker.Do(context.Background(), "account:42", func(ctx context.Context, lock *redlock.Lock) error {
		fmt.Println("holding", lock.Name())
		return ctx.Err()
	})
	if err != nil {
		log.Print(err)
	}
}

// The first deployment of a move from one Redis to three servers. Its locks exclude those of the
// processes that still have only that Redis. The second deployment leaves WithPrevious out.
func ExampleWithPrevious() {
	nodes, err := redlocktest.New(4) // These nodes are in memory. A program has the addresses of its servers.
	if err != nil {
		panic(err)
	}
	defer nodes.Close()
	oldRedis := nodes.Addrs()[:1]
	newServers := nodes.Addrs()[1:]

	old, err := redlock.New(oldRedis) // Add the options that the running processes have, such as a key prefix or WithoutGuard.
	if err != nil {
		panic(err)
	}
	defer old.Close()
	locker, err := redlock.New(newServers, redlock.WithPrevious(old),
		redlock.WithNodeTimeout(5*time.Second)) // A test may run on a busy machine.
	if err != nil {
		panic(err)
	}
	defer locker.Close()

	nodes.Node(0).Set("order:7", "the token of an old process", time.Minute)
	_, err = locker.TryAcquire(context.Background(), "order:7")
	if !errors.Is(err, redlock.ErrTaken) {
		fmt.Println(err) // Servers that have just started give ErrNoQuorum until their pause is over.
		return
	}
	fmt.Println("the old process keeps its lock")
	// Output: the old process keeps its lock
}
