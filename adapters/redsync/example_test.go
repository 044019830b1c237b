package redsync_test

import (
	"errors"
	"fmt"

	redigolib "github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A program that was written for redsync: only its import paths have changed. As with redsync, a restart
// or failover can give a lock two holders, until you pass a guard to [NewWithOptions].
func Example() {
	cluster, err := redlocktest.New(3) // a program has addresses of its own
	if err != nil {
		fmt.Println(err)
		return
	}
	defer cluster.Close()
	var pools []redis.Pool
	for _, addr := range cluster.Addrs() {
		client := &redigolib.Pool{Dial: func() (redigolib.Conn, error) { return redigolib.Dial("tcp", addr) }}
		defer func() { _ = client.Close() }()
		pools = append(pools, redigo.NewPool(client))
	}

	rs := redsync.New(pools...)
	defer func() { _ = rs.Close() }() // this is new, and may be left out
	mutex := rs.NewMutex("my-global-mutex")
	if err := mutex.Lock(); err != nil {
		panic(err)
	}
	fmt.Println("holding", mutex.Name())
	if ok, err := mutex.Unlock(); !ok || err != nil {
		panic("unlock failed")
	}
	// Output: holding my-global-mutex
}

// A program that used redsync's driver for rueidis, valkey-go or go-redis v8 passes the address of
// its client instead. For one holder through a failover, pass the guard to [NewWithOptions].
func ExampleNewAddressPool() {
	cluster, err := redlocktest.New(1) // A program has an address of its own.
	if err != nil {
		fmt.Println(err)
		return
	}
	defer cluster.Close()

	rs := redsync.New(redsync.NewAddressPool("redis://" + cluster.Addrs()[0]))
	defer func() { _ = rs.Close() }()
	mutex := rs.NewMutex("my-global-mutex")
	if err := mutex.Lock(); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("holding", mutex.Name())
	if _, err := mutex.Unlock(); err != nil {
		fmt.Println(err)
	}
	// Output: holding my-global-mutex
}

// A hook of this program's client put "app:" before each key. The adapter's own connections run no
// hooks, so it needs that prefix to lock the same keys as the old processes.
func ExampleNewWithOptions_keyPrefix() {
	cluster, err := redlocktest.New(1) // A program has an address of its own.
	if err != nil {
		fmt.Println(err)
		return
	}
	defer cluster.Close()
	url := "redis://" + cluster.Addrs()[0]

	old := redsync.New(redsync.NewAddressPool(url)) // It stands in for a process with the hook.
	defer func() { _ = old.Close() }()
	if err := old.NewMutex("app:order:1").Lock(); err != nil {
		fmt.Println(err)
		return
	}

	rs := redsync.NewWithOptions([]redis.Pool{redsync.NewAddressPool(url)}, redlock.WithKeyPrefix("app:"))
	defer func() { _ = rs.Close() }()
	err = rs.NewMutex("order:1").TryLock()
	var taken *redsync.ErrTaken
	fmt.Println("taken:", errors.As(err, &taken))
	// Output: taken: true
}
