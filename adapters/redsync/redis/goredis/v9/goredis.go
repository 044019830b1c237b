// Package goredis lets [github.com/redquorum/go-redlock/adapters/redsync] use go-redis v9 clients.
// It replaces redsync's package of the same name: call [NewPool] for each client, and pass the
// results to redsync.New.
package goredis

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/adapters/redsync/internal/conn"
	compat "github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/pool"
)

// NewPool returns the node of a go-redis client, which remains yours to close.
// Package [goredis] says what is taken over from it.
//
// A type that wraps a client, the result of [redis.NewFailoverClusterClient] and a cluster client with
// its own ClusterSlots do not tell how they connect. They are used as [compat.Through] describes. A Ring
// is refused, because one dead shard would stall the locks on all others: pass a client for each server.
//
// For a master behind Sentinels, pass a client from [goredis.NewFailoverClient]: then the mutexes ask
// all Sentinels themselves, as they should under the failover guard.
func NewPool(delegate redis.UniversalClient) compat.Pool {
	return &node{delegate}
}

type node struct{ client redis.UniversalClient }

func (n *node) Node(number int) (pool.Config, error) {
	if v := reflect.ValueOf(n.client); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return pool.Config{}, errors.New("nil client: make the client before you call NewPool")
	}
	if opaque(n.client) {
		return pool.Config{}, fmt.Errorf("a client of type %T does not tell how it connects: %w", n.client, errors.ErrUnsupported)
	}
	return goredis.Node(n.client, number)
}

// ring is a Ring, or a type that embeds one.
type ring interface{ SetAddrs(addrs map[string]string) }

// opaque reports whether only the client itself knows how to reach its server.
func opaque(client redis.UniversalClient) bool {
	switch c := client.(type) {
	case *redis.Client, ring:
		return false
	case *redis.ClusterClient:
		return c.Options().ClusterSlots != nil
	}
	// The type that goredis.NewFailoverClient returns is not exported.
	return reflect.Indirect(reflect.ValueOf(client)).Type().PkgPath() != "github.com/redquorum/go-redlock/adapters/goredis"
}

// Delegate lets all that is made of the same client share its connections.
func (n *node) Delegate() any { return n.client }

// Get returns the client itself, which chooses a connection for each command.
func (n *node) Get(ctx context.Context) (compat.Conn, error) {
	if ctx == nil {
		ctx = context.Background() //nolint:contextcheck // there is none
	}
	do := func(command string, args ...any) (any, error) {
		reply, err := n.send(ctx, command, args).Result()
		if errors.Is(err, redis.Nil) {
			return nil, nil //nolint:nilnil // as redigo returns it
		}
		return reply, err
	}
	return conn.Conn{Closer: io.NopCloser(nil), Do: do}, nil
}

// send runs scripts with the methods that redsync calls. A wrapper may change the keys there and not
// in Do, and must still exclude the processes that use redsync.
func (n *node) send(ctx context.Context, command string, args []any) *redis.Cmd {
	if script, keys, rest, ok := splitEval(args); ok {
		switch command {
		case "EVAL":
			return n.client.Eval(ctx, script, keys, rest...)
		case "EVALSHA":
			return n.client.EvalSha(ctx, script, keys, rest...)
		}
	}
	return n.client.Do(ctx, append([]any{command}, args...)...)
}

// splitEval splits the arguments of EVAL or EVALSHA, and reports whether they have that form.
func splitEval(args []any) (script string, keys []string, rest []any, ok bool) {
	if len(args) < 2 {
		return "", nil, nil, false
	}

	script, _ = args[0].(string)
	count, ok := args[1].(int)
	if rest = args[2:]; !ok || count < 0 || count > len(rest) {
		return "", nil, nil, false
	}

	keys = make([]string, count)
	for i := range keys {
		if keys[i], ok = rest[i].(string); !ok {
			return "", nil, nil, false
		}
	}
	return script, keys, rest[count:], true
}
