package pool

import (
	"context"
	"errors"

	"github.com/redquorum/go-redlock/internal/hedge"
)

// persist makes attempts to open a link until one succeeds, or none is running any more. The next
// begins when the newest is slow, a moment after it has failed, or when news has a value. Then the
// function failed is told why there is no link yet.
func (p *Pool) persist(ctx context.Context, open func(context.Context) (*link, error), news <-chan struct{}, failed func(error)) (*link, error) {
	group := hedge.New(ctx, (*link).cut)
	defer group.Close()
	for {
		if group.Interrupt = news; p.dialer.attempts.running.Load() > 2*maxSlowAttempts {
			group.Interrupt = nil // A flood of announcements must not become one of connections.
		}
		began, slow := p.config.Clock.Elapsed(), connectTimeouts*p.config.Timeout
		group.Start(func(ctx context.Context) (*link, error) {
			ctx, done := p.dialer.limitAttempt(ctx)
			defer done()
			return open(ctx)
		})
		l, err := group.Await(slow)
		if pending := errors.Is(err, hedge.ErrPending); pending && p.config.Clock.Elapsed()-began >= slow {
			p.yield()
			failed(p.unlessStarved(p.dialer.connectTimeout()))
		} else if !pending && err != nil && group.Running() {
			failed(err)
			l, err = group.Await(jittered(maxPause))
		}
		if err == nil || !group.Running() {
			return l, err
		}
	}
}
