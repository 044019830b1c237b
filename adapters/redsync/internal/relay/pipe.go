package relay

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	redigo "github.com/gomodule/redigo/redis"
)

// A pipe is the connection that the Locker sees. It delivers replies in the order of the commands.
// It has no timeout of its own, because the Locker replaces a connection that stays silent.
type pipe struct {
	relay  *Relay
	sent   chan *call
	closed chan struct{}
	once   sync.Once // closes closed
}

var _ redigo.ConnWithTimeout = (*pipe)(nil)

// Dial returns a new pipe. It does not use the pool.
func (r *Relay) Dial(context.Context) (redigo.Conn, error) {
	return &pipe{relay: r, sent: make(chan *call, maxCalls), closed: make(chan struct{})}, nil
}

// Send starts an EVAL. Any other command gets an error reply.
func (p *pipe) Send(command string, args ...any) error {
	if err := p.Err(); err != nil {
		return err
	}

	c := &call{pipe: p, began: time.Now(), done: make(chan struct{})}
	var rejection error = errUnsupported
	if command == "EVAL" {
		c.parse(args)
		rejection = p.relay.start(c)
	}
	if rejection != nil {
		c.err = rejection
		close(c.done)
	}

	select {
	case p.sent <- c:
		return nil
	case <-p.closed:
		return net.ErrClosed
	}
}

// parse reads the arguments of an EVAL. Every script of the Locker has a key, and those that change
// a lock take its token as their first argument.
func (c *call) parse(args []any) {
	c.source, _ = args[0].(string)
	c.keyCount, _ = args[1].(int)
	c.keysAndArgs = slices.Clone(args[2:]) // The Locker reuses args.
	c.lane.key, _ = c.keysAndArgs[0].(string)
	if len(c.keysAndArgs) > c.keyCount {
		c.lane.token, _ = c.keysAndArgs[c.keyCount].(string)
	}
}

func (p *pipe) ReceiveWithTimeout(timeout time.Duration) (any, error) {
	var expired <-chan time.Time
	if timeout > 0 {
		expired = time.After(timeout)
	}

	var c *call
	select {
	case c = <-p.sent:
	case <-expired:
		return nil, os.ErrDeadlineExceeded
	case <-p.closed:
		return nil, net.ErrClosed
	}

	select {
	case <-c.done:
		return c.reply, c.err
	case <-expired:
		_ = p.Close() // The next reply would be taken for this one.
		return nil, os.ErrDeadlineExceeded
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipe) DoWithTimeout(timeout time.Duration, command string, args ...any) (any, error) {
	if err := p.Send(command, args...); err != nil {
		return nil, err
	}
	return p.ReceiveWithTimeout(timeout)
}

func (p *pipe) Do(command string, args ...any) (any, error) {
	return p.DoWithTimeout(0, command, args...)
}

func (p *pipe) Receive() (any, error) { return p.ReceiveWithTimeout(0) }
func (p *pipe) Flush() error          { return nil }

func (p *pipe) Err() error {
	select {
	case <-p.closed:
		return net.ErrClosed
	default:
		return nil
	}
}

// Close leaves the calls running, like commands that are already in a socket's buffer.
func (p *pipe) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}
