package goredis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/internal/failure"
	"github.com/redquorum/go-redlock/pool"
)

// inDatabaseOf returns a dialer that fails if the client's OnConnect selects another database than its option DB.
// The Locker would not exclude the locks that the program takes through that client.
//
// Only the server can tell what the hook has done, so the first dial asks it through a twin of the client, whose own pool
// may be busy. A server that refuses CLIENT INFO leaves the mistake unnoticed.
func inDatabaseOf(newTwin func() *redis.Client, database int, dial pool.DialFunc) pool.DialFunc {
	var agrees atomic.Bool
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !agrees.Load() {
			twin := newTwin()
			stop := context.AfterFunc(ctx, func() { _ = twin.Close() }) // A twin without deadlines would wait for ever.
			info, err := twin.Do(ctx, "CLIENT", "INFO").Text()
			stop()
			_ = twin.Close() // The answer stands in any case.

			if _, refused := errors.AsType[redis.Error](err); err != nil && !refused {
				return nil, err
			}
			if differs(info, "db=", strconv.Itoa(database)) {
				return nil, fmt.Errorf("%w than its option DB, which is %d; set DB instead", failure.ErrOtherDatabase, database)
			}
			agrees.Store(true)
		}
		return dial(ctx, network, addr)
	}
}

// twinOf returns what makes a client that connects as one with these options does.
func twinOf(o *redis.Options) func() *redis.Client {
	return func() *redis.Client {
		var timeout time.Duration
		if o.ReadTimeout < 0 || o.WriteTimeout < 0 { // The client sets no deadlines, which its connections may refuse.
			timeout = -2
		}

		return redis.NewClient(&redis.Options{
			Network: o.Network, Addr: o.Addr, Dialer: o.Dialer, Protocol: o.Protocol, DB: o.DB, OnConnect: o.OnConnect,
			Username: o.Username, Password: o.Password, CredentialsProvider: o.CredentialsProvider,
			CredentialsProviderContext: o.CredentialsProviderContext, StreamingCredentialsProvider: o.StreamingCredentialsProvider,
			ReadTimeout: timeout, WriteTimeout: timeout, MaxRetries: -1, DialerRetries: 1, ContextTimeoutEnabled: true,
		})
	}
}

// failoverTwinOf is [twinOf] for a client behind Sentinels.
func failoverTwinOf(o *redis.FailoverOptions) func() *redis.Client {
	return func() *redis.Client {
		twin := *o
		twin.RouteByLatency, twin.RouteRandomly, twin.MinIdleConns = false, false, 0
		twin.MaxRetries, twin.ContextTimeoutEnabled = -1, true
		return redis.NewFailoverClient(&twin)
	}
}
