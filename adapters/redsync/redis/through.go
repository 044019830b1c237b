package redis

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/redquorum/go-redlock/pool"
)

// Getter is a pool as redsync defines it. [Through] makes a [Pool] of it.
type Getter interface {
	// Get returns a connection, as that of [Pool] does.
	Get(ctx context.Context) (Conn, error)
}

// Through returns a Pool whose mutexes send their scripts through p, with [Conn.Eval], instead of
// opening connections of their own.
//
//   - Waiters poll. No guard can work, so pass redlock.WithoutGuard, at the risk of two holders.
//   - Two pools that lead to one server get two votes, as in redsync.
//   - Get receives a context that ends after 15 seconds, and not that of the mutex's caller. So
//     hooks do not see the caller's values, and keys must not depend on them.
//   - A script may have several keys, and belongs on the server of the first. Eval must return the
//     server's error replies as a redigo.Error, or with the method RedisError as go-redis does.
//   - Replies are used in the order of the commands. So a connection of p that hangs, or one of
//     several servers, delays the other locks for up to the node timeout.
//   - If p repeats a command after a lost reply, as go-redis does, a try with WithGenValueFunc can be
//     refused because of its own key. That key stays until it expires.
//
// Closing the Redsync waits up to five seconds for calls of p that ignore their context.
func Through(p Getter) Pool { return through{p} }

// A through borrows the connections of the program's pool. Locks on such connections were measured
// to be slower than those with redsync.NewAddressPool.
type through struct{ Getter }

func (t through) Node(int) (pool.Config, error) {
	if v := reflect.ValueOf(t.Getter); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return pool.Config{}, errors.New("nil pool: pass your pool to Through")
	}
	return pool.Config{}, fmt.Errorf("a pool from Through does not tell how it connects: %w", errors.ErrUnsupported)
}

// throughDelegate keeps Through(p) from sharing the connections that were opened for p itself.
type throughDelegate struct{ of any }

// Delegate lets all that is made of the same pool share the order of its commands.
func (t through) Delegate() any {
	if d, ok := t.Getter.(interface{ Delegate() any }); ok {
		return throughDelegate{d.Delegate()}
	}
	return throughDelegate{t.Getter}
}
