package demo

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"
)

// Fault is what can be wrong with a node. It prints as a sign of the timeline.
type Fault int

// The faults.
const (
	None Fault = iota
	Killed
	Hung
)

func (f Fault) String() string { return [...]string{"│", "×", "○"}[f] }

// node stands between the Lockers and one server. It can make the server look killed or hung to
// them; the server itself is not touched.
//
// A hung node accepts connections and replies to nothing. What it was sent meanwhile it executes
// later, even for clients that have hung up. A killed node forgets that.
type node struct {
	mu    sync.RWMutex // guards what follows; held for reading while something is written
	fault Fault
	conns map[*conn]struct{}
}

func newNode() *node { return &node{conns: make(map[*conn]struct{})} }

// set begins a fault, or ends it with None.
func (n *node) set(fault Fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fault = fault
	for c := range n.conns {
		switch fault {
		case Hung:
		case None:
			_, _ = c.Conn.Write(c.unsent) // a connection that has broken shows it to its reader
			c.unsent = nil
			if c.closed {
				n.endLocked(c)
			}
		case Killed:
			n.endLocked(c)
		}
	}
}

func (n *node) state() Fault {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.fault
}

func (n *node) endLocked(c *conn) {
	delete(n.conns, c)
	_ = c.Conn.Close()
}

func (n *node) dial(ctx context.Context, network, address string) (net.Conn, error) {
	server, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.fault == Killed {
		_ = server.Close()
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}

	c := &conn{Conn: server, node: n}
	n.conns[c] = struct{}{}
	return c, nil
}

// conn is a connection to a node.
type conn struct {
	net.Conn
	node *node

	// Guarded by the node's mutex; only the one who writes to the connection touches unsent under a read lock.
	unsent []byte // written while the node hung
	closed bool   // by the client
}

func (c *conn) Write(b []byte) (int, error) {
	c.node.mu.RLock()
	defer c.node.mu.RUnlock()
	if c.node.fault != Hung {
		return c.Conn.Write(b)
	}
	c.unsent = append(c.unsent, b...)
	return len(b), nil
}

func (c *conn) Close() error {
	c.node.mu.Lock()
	defer c.node.mu.Unlock()
	c.closed = true
	if c.node.fault != Hung {
		c.node.endLocked(c)
		return nil
	}
	return c.SetReadDeadline(time.Unix(1, 0)) // whoever reads stops
}
