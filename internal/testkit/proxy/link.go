package proxy

import (
	"bytes"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

const dialTimeout = 5 * time.Second

// A link is a client's connection together with the one to the node.
type link struct {
	proxy    *Proxy
	client   *net.TCPConn
	caller   netip.Addr
	ended    chan struct{}
	accepted time.Time
}

// A chunk is the result of one read.
type chunk struct {
	data []byte
	read time.Time
}

type readBuffer [32 << 10]byte

// buffers keeps links cheap, since clients with the failover guard open thousands of them.
var buffers = sync.Pool{New: func() any { return new(readBuffer) }}

func (l *link) run(target string) {
	defer l.end()
	server, err := net.DialTimeout("tcp", target, dialTimeout)
	if err != nil {
		return
	}
	l.proxy.running.Go(func() {
		<-l.ended
		_ = server.Close()
	})
	var requests sync.WaitGroup
	requests.Go(func() {
		l.carry(Upstream, server, l.read(l.client))
		// A full close could reset the connection before the node has read all requests.
		_ = server.(*net.TCPConn).CloseWrite()
	})
	l.carry(Downstream, l.client, l.read(server))
	_ = l.client.Close()
	requests.Wait()
}

// read reads ahead, so that the delays of chunks do not add up.
func (l *link) read(from net.Conn) <-chan *chunk {
	chunks := make(chan *chunk, 1024)
	l.proxy.running.Go(func() {
		defer close(chunks)
		buffer := buffers.Get().(*readBuffer)
		defer buffers.Put(buffer)
		for {
			n, err := from.Read(buffer[:])
			if err != nil {
				return
			}
			if see := l.proxy.tap.Load(); see != nil {
				(*see)(buffer[:n])
			}
			chunks <- &chunk{bytes.Clone(buffer[:n]), time.Now()}
		}
	})
	return chunks
}

// carry takes all chunks, and delivers those that the fault lets pass.
func (l *link) carry(d Direction, to net.Conn, chunks <-chan *chunk) {
	passed := 0
	for c := range chunks {
		f, passes := l.await(d)
		if !passes {
			continue
		}
		if f.slow&d != 0 {
			select {
			case <-time.After(f.delay - f.jitter + rand.N(2*f.jitter+1) - time.Since(c.read)):
			case <-l.ended:
				continue
			}
		}
		if left := f.resetAfter - passed; f.reset && d == Downstream && len(c.data) >= left {
			_, _ = to.Write(c.data[:left])
			_ = l.client.SetLinger(0)
			l.end()
			continue
		}
		_, _ = to.Write(c.data) // The reader of a broken connection notices it, too.
		passed += len(c.data)
	}
	l.await(d)
}

// await waits while the direction is stalled or the caller is cut off. It returns the fault, and
// whether data passes.
func (l *link) await(d Direction) (f fault, passes bool) {
	p := l.proxy
	p.mu.Lock()
	defer p.mu.Unlock()
	for l.openLocked() && (p.fault.stall&d != 0 || p.routes[l.caller].cut) {
		p.changed.Wait()
	}
	f = p.fault
	if delay := p.routes[l.caller].delay; delay > 0 {
		f.slow, f.delay, f.jitter = Both, delay, 0
	}
	return f, l.openLocked() && l.accepted.After(p.fault.forgetBefore) && p.fault.drop&d == 0
}

func (l *link) openLocked() bool {
	_, open := l.proxy.links[l]
	return open
}

func (l *link) end() {
	l.proxy.mu.Lock()
	defer l.proxy.mu.Unlock()
	l.endLocked()
}

func (l *link) endLocked() {
	if l.openLocked() {
		delete(l.proxy.links, l)
		_ = l.client.Close()
		close(l.ended)
		l.proxy.changed.Broadcast()
	}
}
