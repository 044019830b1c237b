package pool

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/internal/guide"
)

// Pauses between two attempts to reach a suspect node: the first, and the longest, before randomisation.
const (
	minPause = 25 * time.Millisecond
	maxPause = 500 * time.Millisecond
)

// run keeps the node connected until the pool is closed. It also reads the replies, so the
// results of one connection are delivered before the next one opens.
func (p *Pool) run() {
	for next := minPause; p.ctx.Err() == nil; {
		l, err := p.nextLink()
		if p.connected(l, err) {
			p.read(l)
			if p.config.Clock.Elapsed()-l.since >= follow.Settled {
				next = minPause // it worked for a while
			}
		}
		if p.Stat().State == Suspect { // otherwise it connects again at once
			sleep(p.ctx, jittered(next))
			next = min(2*next, maxPause)
		}
	}
}

// jittered returns between half of d and d, so that many clients do not act at once.
func jittered(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// sleep returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// connected uses the new link, or handles the failure. It reports whether the link is in use.
func (p *Pool) connected(l *link, err error) bool {
	p.mu.Lock()
	switch {
	case p.state == Closed:
		p.mu.Unlock()
		if l != nil {
			l.cut()
		}
		return false
	case err != nil:
		err = p.hintAtTLSLocked(err)
		never := p.suspectLocked(err)
		p.mu.Unlock()
		never.run()
		return false
	}
	p.link = l
	if !l.seamless {
		p.connects++
		// The subscription must lead to the server that gets the calls: no other sees that somebody listens.
		if p.endSubscription != nil {
			p.endSubscription()
		}
	}
	l.since = p.config.Clock.Elapsed()
	p.setHealthLocked(nil)
	replaced := !l.seamless && p.connects > 1 && (l.identity.Server == 0 || l.identity.Server != p.identity.Server)
	p.identifyLocked(l)
	p.window.reconnected()
	p.followLocked(l)
	p.resumeLocked()
	p.mu.Unlock()
	if tell := guide.Of(&p.config).Replaced; replaced && tell != nil {
		tell()
	}
	return true
}

// suspectLocked makes the node suspect, and fails the calls that may not wait any longer.
func (p *Pool) suspectLocked(cause error) (never deliveries) {
	p.setHealthLocked(cause)
	never.add(Result{Err: cause}, p.takeImpatientLocked(&never, math.MaxInt64, func(*Call) error { return cause })...)
	return never
}

// reconnectPause is how old a connection to the wrong server must be before it is replaced.
const reconnectPause = time.Second

// Reconnect makes the pool connect again: its address has led to another node's server, and DNS may be right by now.
func (p *Pool) Reconnect() {
	p.mu.Lock()
	l := p.link
	lasted := l != nil && p.config.Clock.Elapsed()-l.since >= reconnectPause
	p.mu.Unlock()
	if lasted {
		p.config.Logger.Warn("two addresses lead to one server, which has one vote", "node", p.name)
		p.broken(l, errors.New("address has led to the server of another node"))
	}
}

// broken ends a link that failed. Calls that wait are sent on the next one, unless the node becomes suspect.
func (p *Pool) broken(l *link, cause error) {
	cause = p.blame(l.endpoint, normalise(cause))
	p.mu.Lock()
	if p.link != l {
		p.mu.Unlock()
		return
	}
	var never deliveries
	// If the connection worked or lasted, the server probably restarts, or closes idle ones: connect at once.
	served := l.replies > 0 || p.config.Clock.Elapsed()-l.since >= follow.Settled
	if served && !errors.Is(cause, ErrTimeout) {
		p.abandonLocked(cause)
	} else {
		p.endLocked(cause)
		never = p.suspectLocked(cause)
	}
	p.mu.Unlock()
	l.cut()
	never.run()
}
