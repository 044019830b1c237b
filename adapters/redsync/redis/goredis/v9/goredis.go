// Package goredis makes the nodes of
// [github.com/redquorum/go-redlock/adapters/redsync] of go-redis clients, as redsync's
// package of this name does.
package goredis

import (
	"context"
	"errors"
	"io"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/adapters/redsync/internal/conn"
	compat "github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/pool"
)

// NewPool returns the node of a go-redis client, which remains yours to close.
// Package [goredis] says what is taken over from it, and which clients are refused: every
// operation of the mutex returns the reason.
//
// For a master behind Sentinels, pass a client from [goredis.NewFailoverClient]: then the mutexes ask
// all Sentinels themselves, as they should under the failover guard.
func NewPool(delegate redis.UniversalClient) compat.Pool {
	return &node{delegate}
}

type node struct{ client redis.UniversalClient }

func (n *node) Node(number int) (pool.Config, error) { return goredis.Node(n.client, number) }

// Delegate lets all that is made of the same client share its connections.
func (n *node) Delegate() any { return n.client }

// Get returns the client itself, which chooses a connection for each command.
func (n *node) Get(ctx context.Context) (compat.Conn, error) {
	if ctx == nil {
		ctx = context.Background() //nolint:contextcheck // there is none
	}
	do := func(command string, args ...any) (any, error) {
		reply, err := n.client.Do(ctx, append([]any{command}, args...)...).Result()
		if errors.Is(err, redis.Nil) {
			return nil, nil //nolint:nilnil // as redigo returns it
		}
		return reply, err
	}
	return conn.Conn{Closer: io.NopCloser(nil), Do: do}, nil
}
