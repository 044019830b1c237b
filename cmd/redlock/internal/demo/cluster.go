package demo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// cluster is the nodes and the way to them.
type cluster struct {
	kind     string // for people
	addrs    []string
	nodes    []*node
	byServer map[string]*node // by network and endpoint
	embedded *redlocktest.Cluster
}

const (
	defaultNodes = 5                // that are embedded
	adminTimeout = 10 * time.Second // for nodes on a busy machine; those that are down fail at once
)

// newCluster returns the named nodes, or embedded ones.
func newCluster(ctx context.Context, addrs []string, reach []redlock.Option) (_ *cluster, err error) {
	c := &cluster{kind: "real", addrs: addrs, byServer: make(map[string]*node)}
	defer func() {
		if err != nil {
			c.close()
		}
	}()

	if len(addrs) == 0 {
		if c.embedded, err = redlocktest.New(defaultNodes); err != nil {
			return nil, err
		}
		c.kind, c.addrs = "embedded", c.embedded.Addrs()
	}
	if err := c.check(ctx, reach); err != nil { // first: New says best what is wrong with an address
		return nil, err
	}

	for _, addr := range c.addrs {
		server, err := pool.ParseAddress(addr)
		if err != nil {
			return nil, err
		}
		n := newNode()
		c.nodes = append(c.nodes, n)
		c.byServer[server.Network+":"+server.Endpoint] = n
	}
	return c, nil
}

// check returns an error unless all nodes are up. The demo takes a minority away. If another is missing already, it would
// show nothing but an outage.
func (c *cluster) check(ctx context.Context, reach []redlock.Option) error {
	a, err := admin.New(c.addrs, append(slices.Clone(reach), redlock.WithNodeTimeout(adminTimeout))...)
	if err != nil {
		return err
	}
	defer func() { _ = a.Close() }() // it has only looked
	if len(c.addrs) < 3 {
		return errors.New("a single node has no minority that could fail: give 3 or more, or leave out --nodes and unset REDLOCK_NODES to use embedded ones")
	}

	status, err := a.Inspect(context.WithoutCancel(ctx), "redlock-demo")
	for i := 0; err == nil && i < len(status.Nodes); i++ {
		if n := &status.Nodes[i]; n.Err != nil {
			err = fmt.Errorf("%s: %w", n.Addr, n.Err)
		}
	}
	if err != nil {
		return fmt.Errorf("all nodes must be up when the demo begins: %w", err)
	}
	return nil
}

func (c *cluster) close() {
	if c.embedded != nil {
		c.embedded.Close()
	}
}

// dial is how the Lockers reach the nodes.
func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	n := c.byServer[network+":"+address]
	if n == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.EHOSTUNREACH}
	}
	return n.dial(ctx, network, address)
}

// outage is a time during which a node fails.
type outage struct {
	node        int
	from, until time.Duration
	fault       Fault
	verb        string
}

// plan returns the outages to cause. At no moment do they hit more than a minority of the nodes. At the end all are well,
// so that what the faults left behind can be cleaned up.
func plan(nodes int, duration time.Duration) []outage {
	at := func(percent int64) time.Duration { return duration * time.Duration(percent) / 100 }
	outages := []outage{
		{1, at(8), at(46), Killed, "was killed"},
		{3, at(20), at(38), Hung, "hangs"},
		{0, at(54), at(78), Hung, "hangs"},
		{4, at(64), at(69), Killed, "was killed"},
	}
	if nodes < 5 {
		// A node that is back may still be out of use for as long as a Locker pauses between two looks at it.
		outages = []outage{
			{1, at(8), at(22), Killed, "was killed"},
			{2, at(34), at(50), Hung, "hangs"},
			{0, at(78), at(92), Hung, "hangs"},
		}
	}
	return outages
}
