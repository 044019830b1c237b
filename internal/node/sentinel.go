package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/pool"
)

// group is a node whose server is the master that its Sentinels name.
type group struct {
	standalone
	masterName string
	sentinels  []*sentinel
	dial       pool.DialFunc
	timeout    time.Duration
	guarded    bool // each new connection vouches for the master, so a minority is not believed

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// master is what a Sentinel says of its group. It is the remote address of the pool's connections.
type master struct {
	endpoint string
	epoch    uint64 // grows with each failover
}

func (master) Network() string  { return "tcp" }
func (m master) String() string { return m.endpoint }

type masterConn struct {
	net.Conn
	master master
}

func (c masterConn) RemoteAddr() net.Addr { return c.master }

// Close discards unsent data, as the pool does with a socket that it can see: old commands should
// not arrive later.
func (c masterConn) Close() error {
	conn := c.Conn
	if layered, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = layered.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // Closing is what matters.
	}
	return conn.Close()
}

func newGroup(c pool.Config, name string, sentinels []pool.Config) (Node, error) {
	g := &group{masterName: name, dial: c.Dial, timeout: c.Timeout, guarded: c.FailoverGuard > 0}
	if g.dial == nil {
		g.dial = new(net.Dialer).DialContext
	}
	for _, config := range sentinels {
		p, err := pool.New(config)
		if err != nil {
			return nil, err
		}
		g.sentinels = append(g.sentinels, &sentinel{group: g, server: p, turn: make(chan struct{}, 1)})
	}
	c.Dial, c.Moved = g.dialMaster, g.moved
	var err error
	if g.Pool, err = pool.New(c); err != nil {
		return nil, err
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g, nil
}

func (g *group) Close() error {
	err := g.Pool.Close() // first, since only the pool starts questions
	g.cancel()
	g.wg.Wait()
	for _, s := range g.sentinels {
		err = errors.Join(err, s.server.Close())
	}
	return err
}

func (g *group) dialMaster(ctx context.Context, network, _ string) (net.Conn, error) {
	m, _, err := g.locate(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := g.dial(ctx, network, m.endpoint)
	if err != nil || conn == nil {
		return nil, err
	}
	return masterConn{conn, m}, nil
}

// moved believes a minority only if it knows of a later failover. A majority may have a lower epoch
// than the connection, because epochs start over when a group is set up anew.
func (g *group) moved(ctx context.Context, _ pool.Identity, remote net.Addr) bool {
	current, _ := remote.(master)
	m, majority, err := g.locate(ctx)
	return err == nil && m.endpoint != current.endpoint && (majority || m.epoch > current.epoch)
}

// locate asks all Sentinels, and returns once a majority has answered: if most of them know of a
// failover, one of those is among any majority. It uses no answer from before the call.
func (g *group) locate(ctx context.Context) (m master, majority bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(g.sentinels))
	for _, s := range g.sentinels {
		g.wg.Go(func() { answers <- s.ask(ctx.Done()) }) //nolint:contextcheck // connections outlive the question
	}
	t := tally{listed: len(g.sentinels), votes: map[master]int{}}
	var patience <-chan time.Time
collect:
	for range g.sentinels {
		select {
		case a := <-answers:
			t.add(a)
		case <-patience:
			break collect
		case <-ctx.Done():
			break collect
		}
		m, ok := t.newest()
		if ok && t.majority() {
			return m, true, nil
		}
		if ok && !g.guarded && patience == nil {
			patience = time.After(g.timeout / 4)
		}
	}
	if m, ok := t.newest(); ok && !g.guarded {
		return m, false, nil
	}
	return master{}, false, t.failure(g.guarded)
}

// tally counts the answers to one question.
type tally struct {
	listed, named, refused int
	votes                  map[master]int
	refusal, outage        error // the first failure that is permanent, and the first that is not
}

func (t *tally) add(a answer) {
	switch {
	case a.err == nil:
		t.named++
		t.votes[a.master]++
	case pool.Permanent(a.err):
		t.refused++
		t.refusal = cmp.Or(t.refusal, a.err)
	default:
		t.outage = cmp.Or(t.outage, a.err)
	}
}

func (t *tally) majority() bool { return t.named > t.listed/2 }

// newest returns the master with the highest epoch and then the most votes, if there is only one.
func (t *tally) newest() (best master, ok bool) {
	for m, votes := range t.votes {
		if order := cmp.Or(cmp.Compare(m.epoch, best.epoch), votes-t.votes[best]); order >= 0 {
			best, ok = m, order > 0
		}
	}
	return best, ok
}

// failure says why no master was found. It is permanent only if the refusals alone prevent that.
func (t *tally) failure(guarded bool) error {
	needed, text := 1, "no Sentinel named the master"
	if guarded {
		needed = t.listed/2 + 1
		text = fmt.Sprintf("%d of %d Sentinels named the master, and the failover guard needs %d", t.named, t.listed, needed)
	}
	switch {
	case t.named >= needed:
		return errors.New("the Sentinels name different masters: check that they watch the same group")
	case t.listed-t.refused < needed:
		return fmt.Errorf("%s: %w", text, t.refusal)
	}
	return errors.New(text + ": " + cmp.Or(t.refusal, t.outage, pool.ErrTimeout).Error())
}
