package pool

import (
	"context"
	"errors"
	"sync"
	"time"
)

// reason is why a new connection is opened beside one that is still open.
type reason uint8

const (
	routine  reason = iota // it takes over unless it is known to reach the same server
	aged                   // it takes over if the calls in flight on the old one finish in time
	outdated               // it takes over in any case
)

// errReplaced is the cause for calls that were still in flight when a new connection took over.
var errReplaced = errors.New("connection was replaced before the reply came")

// finding is where a new connection has led.
type finding uint8

const (
	unreachable finding = iota
	sameServer
	otherMaster
	inconclusive // to a replica, or to a server without an identity
)

// replace opens a new connection and lets it take over from l, as why says. If it cannot be
// opened, or leads to a replica, l stays in use.
func (p *Pool) replace(l *link, why reason) finding {
	p.mu.Lock()
	doubts := l.doubts
	p.mu.Unlock()
	next, err := p.open()
	if err != nil {
		return unreachable
	}
	found, wanted := inconclusive, true
	switch {
	case next.sameServer(l):
		p.vouch(l, next, doubts)
		found, wanted = sameServer, why != routine
	case next.replica.Load():
		wanted = false
	case next.identity.Server != l.identity.Server:
		found = otherMaster
	}
	if !wanted || !p.handOver(l, next, found == otherMaster || why == outdated) {
		next.cut()
	}
	return found
}

// handOver makes next the successor of l, and reports whether it did. It first waits for the replies
// that l owes, so that the calls stay in order and none ends in doubt. If they do not come in time,
// only force ends l.
func (p *Pool) handOver(l, next *link, force bool) bool {
	p.mu.Lock()
	if p.link != l || l.drained != nil {
		p.mu.Unlock()
		return false
	}
	defer p.pauseLocked(l)()
	if p.flight.len() > 0 {
		ctx, cancel := context.WithCancel(p.ctx)
		defer cancel()
		l.drained = cancel
		p.mu.Unlock()
		sleep(ctx, p.config.Timeout/2)
		p.mu.Lock()
		l.drained = nil
	}
	if p.link != l || p.flight.len() > 0 && !force {
		p.mu.Unlock()
		return false
	}
	next.seamless = p.flight.len() == 0 && next.sameServer(l)
	p.successor = next
	p.abandonLocked(errReplaced)
	p.mu.Unlock()
	l.cut()
	return true
}

// nextLink returns the connection that has taken over, or else opens one.
func (p *Pool) nextLink() (*link, error) {
	p.mu.Lock()
	next := p.successor
	p.successor = nil
	p.mu.Unlock()
	if next != nil {
		return next, nil
	}
	return p.open()
}

// checkLocked runs a check of l in a goroutine. With wait, calls wait for its end, but not for so
// long that they would time out: a slow resolver or dialer must not fail calls on a working link.
func (p *Pool) checkLocked(l *link, wait bool, check func()) {
	if !wait {
		p.wg.Go(check)
		return
	}
	const setup = 250 * time.Millisecond // ample for resolving a name, TLS and credentials
	limit := min(setup+connectTimeouts*p.roundTrip, p.config.Timeout/2-p.roundTrip)
	resume := p.pauseLocked(l)
	p.wg.Go(func() {
		defer resume()
		defer time.AfterFunc(limit, resume).Stop()
		check()
	})
}

// pauseLocked stops sending on l until resume is called, without the mutex. resume is idempotent.
func (p *Pool) pauseLocked(l *link) (resume func()) {
	l.pauses++
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		l.pauses--
		l.resumed = p.config.Clock.Elapsed()
		p.startWriterLocked()
	})
}

// backoff spaces out attempts that may be futile. The zero value allows one at once.
type backoff struct {
	last, pause time.Duration
}

// allow reports whether an attempt may be made now, and counts it. The pause doubles with each
// attempt, but this caller waits no longer than longest. It starts over after a quiet time.
func (b *backoff) allow(now, longest time.Duration) bool {
	since := now - b.last
	if since < min(b.pause, longest) {
		return false
	}
	if since > 2*probeEvery {
		b.pause = 0
	}
	b.last, b.pause = now, min(max(2*b.pause, jittered(maxPause)), jittered(probeEvery))
	return true
}
