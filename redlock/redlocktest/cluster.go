package redlocktest

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

// TB is the part of [testing.TB] that [Start] and [StartPiped] use, so you can pass them a
// *testing.T or a *testing.B. This package declares its own interface so that programs that call
// [New] do not have to link the testing package.
type TB interface {
	Helper() // all three as in testing.TB
	Cleanup(func())
	Fatalf(format string, args ...any)
}

// A Cluster is a set of independent Redis nodes that run inside this process. Despite its name, it
// is not a Redis Cluster. Create one with [Start], [StartPiped] or [New].
type Cluster struct {
	nodes   []*Node
	numeric []string // the result of NumericAddrs
	byAddr  map[string]*Node
}

// Start starts n nodes that listen on loopback TCP ports, and closes them when the test ends.
//
// Parallel tests that stop nodes should use [StartPiped] instead, because another test's cluster
// can take over the port of a stopped node.
//
// If the test defers a check for leaked goroutines, that check runs before the nodes are closed. In
// such a test, close the Locker and the cluster yourself before the check.
func Start(tb TB, n int) *Cluster {
	tb.Helper()
	return start(tb, n, false)
}

// StartPiped starts n nodes that need no network, and closes them when the test ends. Their
// connections are in memory, so clients can reach them only through [Cluster.Dial].
//
// To use the nodes in a [testing/synctest] bubble, call StartPiped inside the bubble, and pass it
// the bubble's T.
func StartPiped(tb TB, n int) *Cluster {
	tb.Helper()
	return start(tb, n, true)
}

func start(tb TB, n int, piped bool) *Cluster {
	tb.Helper()
	c, err := newCluster(n, piped)
	if err != nil {
		tb.Fatalf("%v", err)
		return nil
	}
	tb.Cleanup(c.Close)
	return c
}

// New starts n nodes that listen on loopback TCP ports. It is like [Start], but for programs that
// are not tests. The caller must call [Cluster.Close] when it is done with the nodes.
func New(n int) (*Cluster, error) {
	return newCluster(n, false)
}

// firstUptime is how long new nodes seem to have run. So they grant locks at once under a restart guard, until a
// test restarts them.
const firstUptime = 500 * 24 * time.Hour

func newCluster(n int, piped bool) (*Cluster, error) {
	if n < 1 {
		return nil, fmt.Errorf("redlocktest: a cluster of %d nodes", n)
	}

	c := &Cluster{byAddr: make(map[string]*Node, n)}
	for i := range n {
		node := newNode()
		if piped {
			node.addr = fmt.Sprintf("node%d.redlocktest:6379", i+1)
			node.piped = true
		}
		var err error
		node.db, err = newDB()
		if err == nil {
			err = node.start(time.Now().Add(-firstUptime), "")
		}
		if err != nil {
			c.Close()
			return nil, err
		}

		c.nodes = append(c.nodes, node)
		numeric := node.addr
		if piped {
			numeric = numericAddr(i)
		}
		c.numeric = append(c.numeric, numeric)
		c.byAddr[node.addr], c.byAddr[numeric] = node, node
	}
	return c, nil
}

// numericAddr returns the second address of the i-th piped node. RFC 5737 reserves its range for
// documentation, so a client that lacks the dialer cannot reach a real Redis by mistake.
func numericAddr(i int) string {
	const hosts = 254 // The range has no more, so further nodes differ in their ports.
	return fmt.Sprintf("192.0.2.%d:%d", 1+i%hosts, 6379+i/hosts)
}

// Addrs returns the addresses of the nodes, in the order of the nodes. They have the form
// "127.0.0.1:port", or "node1.redlocktest:6379" if the cluster comes from [StartPiped]. For a
// go-redis client, use [Cluster.NumericAddrs] instead.
func (c *Cluster) Addrs() []string {
	addrs := make([]string, len(c.nodes))
	for i, n := range c.nodes {
		addrs[i] = n.addr
	}
	return addrs
}

// NumericAddrs is like [Cluster.Addrs], but always returns IP addresses instead of host names. For
// a cluster from [StartPiped], these are "192.0.2.1:6379" and so on, and only [Cluster.Dial] can
// reach them.
//
// Use NumericAddrs for a client such as go-redis, which makes a real DNS lookup for a host name
// even if you give it [Cluster.Dial] as its dialer. Such a lookup can crash a test program that
// uses more than one [testing/synctest] bubble.
func (c *Cluster) NumericAddrs() []string { return slices.Clone(c.numeric) }

// Len returns the number of nodes.
func (c *Cluster) Len() int { return len(c.nodes) }

// Node returns the node with index i, counting from 0. It panics if i is out of range.
func (c *Cluster) Node(i int) *Node {
	if i < 0 || i >= len(c.nodes) {
		panic(fmt.Sprintf("redlocktest: no node %d in a cluster of %d", i, len(c.nodes)))
	}
	return c.nodes[i]
}

// Dial connects to the node at addr, which must be one of [Cluster.Addrs] or
// [Cluster.NumericAddrs]. You can pass the method to [redlock.WithDialer], or to redigo's
// redis.DialContextFunc. The argument network matters only if the nodes listen on TCP.
func (c *Cluster) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	n, ok := c.byAddr[addr]
	if !ok {
		return nil, &net.OpError{Op: "dial", Net: network, Err: &net.AddrError{Err: "redlocktest: no node of this cluster", Addr: addr}}
	}
	return n.dial(ctx, network)
}

// Close stops all nodes permanently, and waits until their goroutines have ended. You can still
// read their data afterwards, for example with [Node.Get]. It is safe to call Close more than once.
func (c *Cluster) Close() {
	for _, n := range c.nodes {
		n.close()
	}
}

// Holders reports who holds a lock at this moment. It reads the given key on every node, and
// returns a map from each string value that it finds to the number of nodes that have this value.
// Stopped and hung nodes count too, because they still have their keys when they come back.
//
// A release returns as soon as a quorum has replied, so the remaining nodes may still have the key
// just afterwards. In a synctest bubble, call synctest.Wait before Holders to let them catch up.
//
// Holders reads the nodes one after the other. In a synctest bubble, no time passes between the
// reads.
func (c *Cluster) Holders(key string) map[string]int {
	holders := map[string]int{}
	for _, n := range c.nodes {
		if value, _, ok := n.Get(key); ok {
			holders[value]++
		}
	}
	return holders
}
