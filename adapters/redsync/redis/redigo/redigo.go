// Package redigo makes the nodes of
// [github.com/redquorum/go-redlock/adapters/redsync] of redigo pools, as redsync's
// package of this name does.
package redigo

import (
	"context"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/adapters/redsync/internal/conn"
	driver "github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/internal/compat"
	"github.com/redquorum/go-redlock/pool"
)

// Pool is what is needed of a redigo pool; [redis.Pool] is one.
type Pool interface {
	Get() redis.Conn // an error shows in the use of the connection
	GetContext(ctx context.Context) (redis.Conn, error)
}

// NewPool returns a node that is dialled as a redigo pool of yours dials it. Locks have a
// connection of their own to the node, and a second one when somebody has had to wait. The pool must be
// a [redis.Pool]: one of another kind is reported by every operation of the mutex.
//
// Dial with [redis.DialKeepAlive] of 15 seconds: the pool's IdleTimeout and TestOnBorrow do not
// apply, and a router may drop idle connections. If the pool has no DialContext, also set a
// [redis.DialReadTimeout]: the calls of Dial to a hung node would otherwise never end.
//
// Its connections must implement [redis.ConnWithTimeout], as those that redigo
// dials do; a type of your own around one has to pass these methods on. Without
// them every operation fails with an error that says so. redsync does not need them.
func NewPool(delegate Pool) driver.Pool {
	return &node{delegate}
}

type node struct{ delegate Pool }

func (n *node) Node(number int) (pool.Config, error) {
	p, ok := n.delegate.(*redis.Pool)
	if !ok || p == nil {
		return pool.Config{}, fmt.Errorf("a redigo pool of type %T does not tell how it dials: want a *redis.Pool", n.delegate)
	}
	return pool.Config{Address: fmt.Sprintf("redigo pool %d", number), Redigo: p}, nil
}

// Delegate lets all that is made of the same redigo pool share its connections.
func (n *node) Delegate() any { return n.delegate }

func (n *node) Get(ctx context.Context) (driver.Conn, error) {
	if ctx == nil {
		return open(n.delegate.Get()), nil
	}
	c, err := n.delegate.GetContext(ctx)
	if err != nil {
		return nil, compat.WithoutSecrets(err)
	}
	return open(c), nil
}

// replyTimeout is how long to wait for a node that hangs. It replaces the read timeout of the connection.
const replyTimeout = 5 * time.Second

func open(c redis.Conn) conn.Conn {
	return conn.Conn{Closer: c, Do: func(command string, args ...any) (any, error) {
		return redis.DoWithTimeout(c, replyTimeout, command, args...)
	}}
}
