package pool

import (
	"context"

	"github.com/redquorum/go-redlock/internal/follow"
)

// handOverLocked waits for the replies that l owes, with the mutex unlocked meanwhile, so that the
// calls stay in order and none ends in doubt. Then it makes next the successor of l, if the policy
// agrees, and reports whether it did. The caller cuts the other link.
func (p *Pool) handOverLocked(ctx context.Context, l, next *link) bool {
	if p.flight.len() > 0 {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		l.drained = cancel
		p.mu.Unlock()
		sleep(ctx, p.config.Timeout/2)
		p.mu.Lock()
		l.drained = nil
	}
	if !p.handleLocked(l, follow.Event{Kind: follow.Drained}).Has(follow.Switch) {
		return false
	}
	next.seamless = p.flight.len() == 0 && next.sameServer(l)
	p.successor = next
	p.abandonLocked(errReplaced)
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
	open := func(ctx context.Context) (*link, error) { return p.open(ctx, nil) }
	return p.persist(p.ctx, open, p.announced, func(err error) { p.connected(nil, err) })
}

// open has the dialer open a link, and reports a pause of the failover guard that it has found.
func (p *Pool) open(ctx context.Context, beside *link) (*link, error) {
	l, pause, err := p.dialer.open(ctx, beside, p.Stat().Identity)
	if pause != 0 {
		p.mu.Lock()
		p.notePauseLocked(pause)
		p.mu.Unlock()
	}
	return l, err
}
