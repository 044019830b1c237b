package redlock_test

import (
	"context"
	"net"

	"github.com/redquorum/go-redlock/redlock"
)

// A hookedConn passes each call to its hook, or to the connection if that hook is nil.
type hookedConn struct {
	net.Conn
	read, write func(p []byte) (int, error)
	closing     func()
}

func (c *hookedConn) Read(p []byte) (int, error) {
	if c.read != nil {
		return c.read(p)
	}
	return c.Conn.Read(p)
}

func (c *hookedConn) Write(p []byte) (int, error) {
	if c.write != nil {
		return c.write(p)
	}
	return c.Conn.Write(p)
}

func (c *hookedConn) Close() error {
	if c.closing != nil {
		c.closing()
	}
	return c.Conn.Close()
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// withHooks makes a Locker connect with dial, and lets hook set the hooks of each new connection.
func withHooks(dial dialFunc, hook func(c *hookedConn, addr string)) redlock.Option {
	return redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		c := &hookedConn{Conn: conn}
		hook(c, addr)
		return c, nil
	})
}
