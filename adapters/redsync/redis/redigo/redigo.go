// Package redigo lets [github.com/redquorum/go-redlock/adapters/redsync] use redigo pools. It
// replaces redsync's package of the same name: call [NewPool] for each redigo pool, and pass the
// results to redsync.New.
package redigo

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/adapters/redsync/internal/conn"
	driver "github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/internal/poolhooks"
	"github.com/redquorum/go-redlock/pool"
)

// Pool is what is needed of a redigo pool; [redis.Pool] is one.
type Pool interface {
	Get() redis.Conn // an error shows in the use of the connection
	GetContext(ctx context.Context) (redis.Conn, error)
}

// NewPool returns a node that is dialled as a redigo pool of yours dials it. Locks have a
// connection of their own to the node, and a second one when somebody has had to wait.
//
// A pool that is no [redis.Pool] is used as [driver.Through] describes. So is one whose connections
// lack [redis.ConnWithTimeout], as a type of your own around a connection may.
//
// Select the database in Dial. The locks' connections get no SELECT that your program sends after Get
// or in TestOnBorrow, and locks in different databases do not exclude each other.
//
// Dial with [redis.DialKeepAlive] of 15 seconds: the pool's IdleTimeout and TestOnBorrow do not
// apply, and a router may drop idle connections. If the pool has no DialContext, also set a
// [redis.DialReadTimeout]: the calls of Dial to a hung node would otherwise never end.
//
// If all wrappers around a connection have ConnWithTimeout, the limits of
// [github.com/redquorum/go-redlock/redlock.NewWithPools] apply. In particular, commands go through Send. So
// if such a wrapper prefixes keys only in Do, give redsync.NewWithOptions that prefix with
// redlock.WithKeyPrefix, or old and new processes do not exclude each other. If any of the wrappers lacks
// ConnWithTimeout, commands go through Do: leave that option out, or keys get the prefix twice.
func NewPool(delegate Pool) driver.Pool {
	return &node{delegate}
}

type node struct{ delegate Pool }

func (n *node) Node(number int) (pool.Config, error) {
	if v := reflect.ValueOf(n.delegate); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return pool.Config{}, errors.New("nil redigo pool: make the pool before you call NewPool")
	}
	p, ok := n.delegate.(*redis.Pool)
	if !ok {
		return pool.Config{}, fmt.Errorf("a redigo pool of type %T does not tell how it dials: %w", n.delegate, errors.ErrUnsupported)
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
		return nil, secret.Cleaned(err)
	}
	return open(c), nil
}

// replyTimeout is how long to wait for a node that hangs. It replaces the read timeout of the connection.
const replyTimeout = 5 * time.Second

func open(c redis.Conn) conn.Conn {
	return conn.Conn{Closer: c, Do: func(command string, args ...any) (any, error) {
		reply, err := redis.DoWithTimeout(c, replyTimeout, command, args...)
		if poolhooks.LacksTimeouts(err) {
			return c.Do(command, args...)
		}
		return reply, err
	}}
}
