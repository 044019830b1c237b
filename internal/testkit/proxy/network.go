package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/port"
)

// ErrNoAliases means that the loopback interface has only one address, as on macOS.
var ErrNoAliases = errors.New("a network that can be cut needs all of 127.0.0.0/8 on the loopback interface")

// A Network joins parties, and can be cut between any two of them. Each party connects from a
// loopback address of its own, by which the proxy in front of a server knows the caller. Its
// methods may be called from any goroutine.
type Network struct {
	mu    sync.Mutex // guards ports
	ports []serverPort
}

// A serverPort is a proxy through which a party is reached.
type serverPort struct {
	owner *Party
	front *Proxy
}

// A Party is a client or a server on a [Network].
type Party struct {
	network *Network
	source  netip.Addr
}

// A route is the state of the way between a proxy and one caller. The zero value is healthy.
type route struct {
	cut   bool
	delay time.Duration
}

// sources counts the parties of all networks. Sharing addresses would also share their ephemeral
// ports, which a long run uses up.
var sources atomic.Uint32

func nextSource() netip.Addr {
	n := sources.Add(1)
	return netip.AddrFrom4([4]byte{127, 1, byte(n / 254), byte(1 + n%254)})
}

// NewNetwork returns a Network, which must be closed, or [ErrNoAliases].
func NewNetwork() (*Network, error) {
	probe, err := net.Listen("tcp", netip.AddrPortFrom(nextSource(), 0).String())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoAliases, err)
	}
	return new(Network), probe.Close()
}

// Client adds a party that only opens connections, with [Party.Dial].
func (n *Network) Client() *Party { return &Party{network: n, source: nextSource()} }

// Server adds a party that others reach through the returned proxy. The caller leads that to the
// server with [Proxy.Retarget], and has the server connect from [Party.Source].
func (n *Network) Server() (*Party, *Proxy, error) {
	p := n.Client()
	front, err := p.Listen("")
	if err != nil {
		return nil, nil, err
	}
	return p, front, nil
}

// Listen gives the party another proxy, which leads to target. Later cuts apply to all of a party's
// proxies, so a cluster member loses its bus together with its clients.
func (p *Party) Listen(target string) (*Proxy, error) {
	front, err := Start(target)
	if err != nil {
		return nil, err
	}
	n := p.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports = append(n.ports, serverPort{p, front})
	return front, nil
}

// Cut separates each of these parties from each of those, in addition to earlier cuts. What they
// send each other is held back until [Network.Heal], as TCP would repeat it.
func (n *Network) Cut(these, those []*Party) { setRoutes(these, those, route{cut: true}) }

// Slow delays both directions between each of these parties and each of those.
func (n *Network) Slow(these, those []*Party, by time.Duration) {
	setRoutes(these, those, route{delay: by})
}

// Heal ends all cuts and delays.
func (n *Network) Heal() {
	for _, s := range n.listPorts() {
		s.front.changeRoutes(func(routes map[netip.Addr]route) { clear(routes) })
	}
}

// Close ends all connections and goroutines, and releases the ports.
func (n *Network) Close() (err error) {
	n.mu.Lock()
	ports := n.ports
	n.ports = nil
	n.mu.Unlock()
	for _, s := range ports {
		err = errors.Join(err, s.front.Close())
		port.Release(s.front.Addr())
	}
	return err
}

func (n *Network) listPorts() []serverPort {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.ports)
}

func setRoutes(these, those []*Party, r route) {
	set := func(from, to *Party) {
		for _, s := range to.network.listPorts() {
			if s.owner == to {
				s.front.changeRoutes(func(routes map[netip.Addr]route) { routes[from.source] = r })
			}
		}
	}
	for _, a := range these {
		for _, b := range those {
			set(a, b)
			set(b, a)
		}
	}
}

// Source returns the IP address from which the party must connect.
func (p *Party) Source() netip.Addr { return p.source }

// Dial connects to a server of the network, and hangs while the way to it is cut. It refuses all
// other addresses, so that a client cannot get around a cut.
func (p *Party) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	ports := p.network.listPorts()
	i := slices.IndexFunc(ports, func(s serverPort) bool { return s.front.Addr() == addr })
	if i < 0 {
		return nil, fmt.Errorf("dial %s: no server of the test network has this address", addr)
	}
	ports[i].front.awaitRoute(ctx, p.source)
	dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.source, 0))}
	return dialer.DialContext(ctx, network, addr)
}

func (p *Proxy) changeRoutes(change func(map[netip.Addr]route)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(p.routes)
	p.changed.Broadcast()
}

// awaitRoute waits until the caller is no longer cut off, ctx ends or the proxy is closed.
func (p *Proxy) awaitRoute(ctx context.Context, caller netip.Addr) {
	defer context.AfterFunc(ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.changed.Broadcast()
	})()
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.routes[caller].cut && ctx.Err() == nil && !p.closed {
		p.changed.Wait()
	}
}
