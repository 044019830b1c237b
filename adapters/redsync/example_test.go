package redsync_test

import (
	"fmt"

	redigolib "github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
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
