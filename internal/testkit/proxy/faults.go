package proxy

import (
	"errors"
	"time"
)

// A Direction is a set of the two ways through a proxy.
type Direction int

// The directions.
const (
	Upstream   Direction = 1 << iota // requests
	Downstream                       // replies
	Both       = Upstream | Downstream
)

// A fault is what is wrong with the network. The zero value lets everything pass.
type fault struct {
	stall, drop, slow Direction
	delay, jitter     time.Duration
	forgetBefore      time.Time
	refuse, reset     bool
	resetAfter        int
	divert            string
}

// Latency delays each direction by d, more or less by up to jitter.
func (p *Proxy) Latency(d, jitter time.Duration) { p.set(fault{slow: Both, delay: d, jitter: jitter}) }

// Delay delays what goes in the direction. Many messages may be on the way at once, as on a long
// cable.
func (p *Proxy) Delay(d Direction, by time.Duration) { p.set(fault{slow: d, delay: by}) }

// Stall holds back what goes in the direction, the end of a connection included, until the fault
// ends and all of it arrives.
func (p *Proxy) Stall(d Direction) { p.set(fault{stall: d}) }

// Drop loses what goes in the direction. After Drop(Downstream) the node executes what it is sent,
// and the client does not learn of it. The end of the fault ends the connections, too.
func (p *Proxy) Drop(d Direction) { p.set(fault{drop: d}) }

// HalfOpen drops both directions, as if the other side were gone without a word.
func (p *Proxy) HalfOpen() { p.Drop(Both) }

// Forget loses whatever is sent on the connections that are open now, as a firewall does that has
// lost its table. Connections that are accepted from half a second on pass, so that the outage
// lasts long enough to be seen. The end of the fault ends the connections, too.
func (p *Proxy) Forget() { p.set(fault{forgetBefore: time.Now().Add(500 * time.Millisecond)}) }

// ResetInReply closes all connections, and resets each new one after n bytes of replies.
func (p *Proxy) ResetInReply(n int) { p.set(fault{reset: true, resetAfter: n}) }

// Refuse closes all connections and refuses new ones.
func (p *Proxy) Refuse() { p.set(fault{refuse: true}) }

// Divert closes all connections and leads new ones to another server, such as one of [AnswerWith].
func (p *Proxy) Divert(addr string) { p.set(fault{divert: addr}) }

// Heal ends the fault.
func (p *Proxy) Heal() { p.set(fault{}) }

// Cut closes all connections. A fault that is set goes on.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.endLocked()
	}
}

func (p *Proxy) set(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case f.refuse && p.listener != nil:
		_ = p.listener.Close()
		p.listener = nil
	case !f.refuse && p.listener == nil && !p.closed:
		p.err = errors.Join(p.err, p.listenLocked())
	}
	lostBytes := p.fault.drop != 0 || !p.fault.forgetBefore.IsZero()
	for l := range p.links {
		if lostBytes || f.refuse || f.reset || f.divert != p.fault.divert {
			l.endLocked()
		}
	}
	p.fault = f
	p.changed.Broadcast()
}
