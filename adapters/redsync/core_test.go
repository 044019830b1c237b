package redsync_test

import (
	"crypto/tls"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	redigolib "github.com/gomodule/redigo/redis"
	goredislib "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/goredis/v9"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// Programs share one pool or client between their data and their locks, and make a Redsync for each lock.
func TestARedsyncForEachLockSharesItsConnections(t *testing.T) {
	node := redlocktest.Start(t, 1).Node(0)
	pool := &redigolib.Pool{MaxActive: 5, Dial: func() (redigolib.Conn, error) { return redigolib.Dial("tcp", node.Addr()) }}
	client := goredislib.NewClient(&goredislib.Options{Addr: node.Addr()})
	t.Cleanup(func() {
		require.NoError(t, client.Close())
		require.NoError(t, pool.Close())
	})
	for name, newPool := range map[string]func() redis.Pool{
		"redigo":   func() redis.Pool { return redigo.NewPool(pool) },
		"go-redis": func() redis.Pool { return goredis.NewPool(client) },
		"address":  func() redis.Pool { return redsync.NewAddressPool(node.Addr()) },
	} {
		t.Run(name, func(t *testing.T) {
			var wg sync.WaitGroup
			last := redsync.New(newPool())
			for caller := range 50 {
				wg.Go(func() {
					for i := range 20 {
						m := redsync.New(newPool()).NewMutex(fmt.Sprint(caller, "-", i))
						if err := m.Lock(); !assert.NoError(t, err) {
							return
						}
						_, _ = m.Unlock() // which a busy machine may not do in time
					}
				})
			}
			wg.Wait()
			assert.LessOrEqual(t, node.Connections(), 5)
			require.NoError(t, last.Close())
			require.ErrorContains(t, last.NewMutex("job").Lock(), "closed")
			require.Eventually(t, func() bool {
				runtime.GC() // nobody has closed the others
				return redsync.Cores() == 0
			}, time.Minute, 10*time.Millisecond)
		})
	}
}

// encrypted is a Pool of a program's own.
type encrypted struct {
	redis.Pool
	config pool.Config
}

func (p encrypted) Node(int) (pool.Config, error) { return p.config, nil }

func TestANodeOfTheProgramsOwnIsEncryptedIfItSaysSo(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		p := encrypted{config: pool.Config{Address: c.Addrs()[0], Dial: c.Dial}}
		require.NoError(t, newRedsyncOn(t, p).NewMutex(job).TryLock())
		p.config.TLS = &tls.Config{}
		require.ErrorContains(t, newRedsyncOn(t, p).NewMutex("another").TryLock(), "TLS")
	})
}

func TestAKeyThatSomebodyDeletesIsNoticedWithinTheRetryDelay(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		locked(t, rs, redsync.WithExpiry(time.Hour))
		got := make(chan time.Time)
		go func() {
			assert.NoError(t, rs.NewMutex(job, redsync.WithTries(1000), redsync.WithRetryDelay(20*time.Millisecond)).Lock())
			got <- time.Now()
		}()
		time.Sleep(2 * time.Second) // by now, a waiter that will be called looks after its place every second
		deleted := time.Now()
		c.Node(0).Delete(job)
		require.Less(t, (<-got).Sub(deleted), 100*time.Millisecond)
	})
}
