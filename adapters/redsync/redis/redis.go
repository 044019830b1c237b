// Package redis defines the interfaces through which
// [github.com/redquorum/go-redlock/adapters/redsync] reaches a Redis server. Import it in place of
// redsync's own package redis. The interfaces are the same, except that [Pool] has one more method,
// from which the adapter learns how to open its own connections.
package redis

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/pool"
)

// Pool is one node. Package redigo makes one of a redigo pool, and redsync.NewAddressPool of an address.
//
// It has one method more than redsync's interface, so wrap a pool of your own with [Through]. To keep
// wake-ups and the guards, write Node instead: return what adapters/goredis.Node returns for your
// client, or pool.Config{Address: name, Redigo: p} for a redigo pool p.
type Pool interface {
	// Get returns a connection, for the caller to close. ctx bounds dialling and
	// the waiting for a free one; nil stands for no bound.
	Get(ctx context.Context) (Conn, error)
	// Node says how to reach the node: locks are held through connections of their own. Only Address,
	// Redigo, Dial, TLS, Credentials, Moved and MaxLifetime count.
	// The number is its position in New, from 1, for the name.
	//
	// Node is called again for each new connection and each call of Moved, possibly concurrently. So
	// locks follow a new login, dialer or redigo pool, and with Dial and Moved a new server. Any other
	// change, such as another database, needs a new Redsync.
	//
	// If the first call returns [errors.ErrUnsupported], locks use Get, as [Through] describes.
	Node(number int) (pool.Config, error)
}

// Conn is one connection to a node, for one goroutine at a time. Methods return
// what the node answered as an error, or why there is no answer. That a key does
// not exist is not an error.
type Conn interface {
	// Get returns the value of a key, "" if there is none.
	Get(name string) (string, error)
	// Set sets a key that does not expire, and reports whether it did.
	Set(name string, value string) (bool, error)
	// SetNX sets a key that does not exist, to expire after expiry, cut off to
	// whole milliseconds, and reports whether it did.
	SetNX(name string, value string, expiry time.Duration) (bool, error)
	// Eval runs a script, by its hash if the node knows it.
	Eval(script *Script, keysAndArgs ...any) (any, error)
	// ScriptLoad loads a script and sets its hash.
	ScriptLoad(script *Script) error
	// PTTL returns when a key expires, or a negative number of milliseconds: -1
	// if it never does, -2 if there is none.
	PTTL(name string) (time.Duration, error)
	// Close gives the connection back.
	Close() error
}

// Script is a Lua script.
type Script struct {
	KeyCount int    // how many of its arguments are keys; negative: the first argument says so
	Src      string // the source
	Hash     string // what EVALSHA knows it by
}

// NewScript returns a script.
func NewScript(keyCount int, src, hash string) *Script {
	return &Script{keyCount, src, hash}
}
