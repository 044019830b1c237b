package proxy

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/port"
)

// A Proxy stands in front of one node. Its methods may be called from any goroutine.
type Proxy struct {
	addr    string
	running sync.WaitGroup
	tap     atomic.Pointer[func([]byte)]

	mu       sync.Mutex // guards what follows, and the state of the links
	changed  sync.Cond  // signals a new fault or route, or the end of a link
	target   string
	fault    fault
	routes   map[netip.Addr]route // by caller; only a Network sets them
	links    map[*link]struct{}
	listener net.Listener // nil while connections are refused
	closed   bool
	err      error // why the proxy could not listen again
}

// Tap shows each piece of data that the proxy reads to a function, whatever the fault. Several goroutines call it.
func (p *Proxy) Tap(see func(data []byte)) { p.tap.Store(&see) }

// Start puts a proxy before target. While target cannot be reached, the proxy accepts connections
// and closes them at once.
func Start(target string) (*Proxy, error) {
	p := &Proxy{target: target, routes: map[netip.Addr]route{}, links: map[*link]struct{}{}}
	p.changed.L = &p.mu
	p.mu.Lock()
	defer p.mu.Unlock()
	const host = "127.0.0.1"
	err := port.On(host, func(number int) error {
		p.addr = net.JoinHostPort(host, strconv.Itoa(number))
		return p.listenLocked()
	})
	if err != nil {
		return nil, err
	}
	return p, nil
}

// A Fleet is a row of proxies.
type Fleet []*Proxy

// Front puts one proxy before each address, and closes them when the test ends.
func Front(tb testing.TB, addrs []string) Fleet {
	tb.Helper()
	var fleet Fleet
	for _, target := range addrs {
		p, err := Start(target)
		if err != nil {
			tb.Fatalf("proxy: in front of %s: %v", target, err)
		}
		tb.Cleanup(func() {
			if err := p.Close(); err != nil {
				tb.Errorf("proxy: in front of %s: %v", target, err)
			}
		})
		fleet = append(fleet, p)
	}
	return fleet
}

// Addrs returns the addresses of the proxies, in the order of the nodes behind them.
func (f Fleet) Addrs() []string {
	addrs := make([]string, len(f))
	for i, p := range f {
		addrs[i] = p.addr
	}
	return addrs
}

// Addr returns "host:port". It stays the same whatever happens.
func (p *Proxy) Addr() string { return p.addr }

// Retarget leads new connections to addr while open ones stay, as a changed DNS record does.
// It is not a fault, so [Proxy.Heal] does not undo it.
func (p *Proxy) Retarget(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = addr
}

// Close ends all connections and goroutines. It fails if the proxy ever lost its port.
func (p *Proxy) Close() error {
	p.mu.Lock()
	p.closed = true
	err := p.err
	p.mu.Unlock()
	p.Refuse()
	p.running.Wait()
	return err
}

func (p *Proxy) listenLocked() error {
	listener, err := net.Listen("tcp", p.addr)
	if err != nil {
		return errors.Join(port.ErrTaken, err)
	}
	p.listener = listener
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				p.admit(client.(*net.TCPConn))
			}
		}
	})
	return nil
}

func (p *Proxy) admit(client *net.TCPConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		_ = client.Close()
		return
	}
	caller := client.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	l := &link{proxy: p, client: client, caller: caller, accepted: time.Now(), ended: make(chan struct{})}
	p.links[l] = struct{}{}
	target := cmp.Or(p.fault.divert, p.target)
	p.running.Go(func() { l.run(target) })
}
