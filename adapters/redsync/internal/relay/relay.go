// Package relay runs the scripts of a Locker through a program's pool, as a proxy would.
//
// The Locker expects one pipelined connection that keeps its commands in order, while a pool runs
// each command on whichever connection is free. So a relay runs the commands for one key and token
// one after another, and all others concurrently.
package relay

import (
	"context"
	"crypto/sha1" //nolint:gosec // Redis names scripts by their SHA-1.
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/internal/base/secret"
)

const (
	// maxCalls bounds the goroutines and the memory that a hung pool costs. A Locker has no more
	// commands in flight on one connection.
	maxCalls = 4096
	// callTimeout is the timeout of the context that the pool gets. It is far above the node
	// timeout, because a command that the pool abandons may reach the server after its successor.
	callTimeout = 15 * time.Second
	// stuckAfter is the age at which a call from a closed pipe is not expected to return soon.
	stuckAfter = 100 * time.Millisecond
	// closeTimeout outlasts the default read timeouts of both drivers, which ignore cancellation.
	closeTimeout = 5 * time.Second
	// minSecret is the length of the shortest token that is removed from errors. Removing a token
	// such as "1" would garble them.
	minSecret = 8
)

// These have the type of error replies, which tells the Locker that the command had no effect.
const (
	errNotSent = redigo.Error("ERR not sent")
	errStuck   = errNotSent + ": the pool has not returned from an earlier command for this lock"
	errFull    = errNotSent + ": the pool has not returned from too many earlier commands"
	// With this wording, the Locker takes the relay for a proxy without INFO and pub/sub.
	errUnsupported = redigo.Error("ERR unsupported command: only scripts go through a pool's own connections")
)

// A Relay serves one node. It outlives its pipes, so that a release on a new pipe cannot overtake
// an acquisition on an old one.
type Relay struct {
	pool   redis.Getter
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu      sync.Mutex // guards what follows
	running map[*call]struct{}
	last    map[lane]*call // the newest running call of each lane
}

// A lane identifies the commands that must stay in order. It includes the token, so that a holder's
// renewal does not queue behind the attempts of its contenders.
type lane struct{ key, token string }

// A call is one script on its way through the pool.
type call struct {
	pipe        *pipe
	began       time.Time
	lane        lane
	source      string
	keyCount    int
	keysAndArgs []any

	done  chan struct{} // closed when reply and err are set
	reply any
	err   error
}

// New returns a relay, which has no goroutines until it gets a command.
func New(pool redis.Getter) *Relay {
	r := &Relay{pool: pool, running: map[*call]struct{}{}, last: map[lane]*call{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close cancels the running calls and waits for them. It abandons those that the pool still blocks
// after closeTimeout. The Locker must be closed first.
func (r *Relay) Close() {
	r.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	r.Await(ctx, "")
}

// Await waits until ctx ends for the calls that are running now, and whose key ends with name.
func (r *Relay) Await(ctx context.Context, name string) {
	var running []*call
	r.mu.Lock()
	for c := range r.running {
		if strings.HasSuffix(c.lane.key, name) {
			running = append(running, c)
		}
	}
	r.mu.Unlock()

	for _, c := range running {
		select {
		case <-c.done:
		case <-ctx.Done():
			return
		}
	}
}

// start runs c after the earlier calls of its lane, or returns why it will not.
func (r *Relay) start(c *call) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.last[c.lane]
	switch {
	case len(r.running) >= maxCalls:
		return errFull
	case previous != nil && previous.pipe != c.pipe && time.Since(previous.began) > stuckAfter:
		// Replies are delivered in order, so waiting would stall all other locks on the new pipe too.
		return errStuck
	}

	r.running[c] = struct{}{}
	if c.lane.token != "" { // A command without a token changes no lock.
		r.last[c.lane] = c
	}
	go r.run(c, previous)
	return nil
}

func (r *Relay) run(c, previous *call) {
	defer close(c.done)
	if previous != nil {
		select {
		case <-previous.done:
		case <-r.ctx.Done():
		}
	}

	reply, err := r.eval(c)
	c.reply, c.err = redigoReply(reply), redigoError(err, c.lane.token)

	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.running, c)
	if r.last[c.lane] == c {
		delete(r.last, c.lane)
	}
}

func (r *Relay) eval(c *call) (reply any, err error) {
	defer func() { // The goroutine is ours, so the program could not recover.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the pool panicked: %v", cause)
		}
	}()

	if r.ctx.Err() != nil {
		return nil, errNotSent
	}

	ctx, cancel := context.WithTimeout(r.ctx, callTimeout)
	defer cancel()
	conn, err := r.pool.Get(ctx)
	if err != nil {
		if !errors.As(err, new(redigo.Error)) {
			err = fmt.Errorf("%w: %w", errNotSent, err)
		}
		return nil, err
	}
	defer func() { _ = conn.Close() }()

	hash := fmt.Sprintf("%x", sha1.Sum([]byte(c.source))) //nolint:gosec // See the import.
	return conn.Eval(redis.NewScript(c.keyCount, c.source, hash), c.keysAndArgs...)
}

// redigoReply returns a reply with the types that redigo uses.
func redigoReply(reply any) any {
	switch reply := reply.(type) {
	case string:
		return []byte(reply)
	case []any:
		elements := make([]any, len(reply))
		for i, element := range reply {
			elements[i] = redigoReply(element)
		}
		return elements
	}
	return reply
}

// goredisError is an error reply in go-redis.
type goredisError interface {
	error
	RedisError()
}

// redigoError returns err without secrets, and as a redigo.Error if it is the server's reply. Any
// other error breaks the pipe, and leaves the outcome of its commands unknown.
func redigoError(err error, token string) error {
	if reply, ok := errors.AsType[goredisError](err); ok {
		err = redigo.Error(reply.Error())
	}
	if err = secret.Cleaned(err); err == nil || len(token) < minSecret || !strings.Contains(err.Error(), token) {
		return err
	}

	// A hook or a wrapper has added the command to the error.
	if reply, ok := errors.AsType[redigo.Error](err); ok {
		return redigo.Error(strings.ReplaceAll(string(reply), token, "[token]"))
	}
	return errors.New(strings.ReplaceAll(err.Error(), token, "[token]"))
}
