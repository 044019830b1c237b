package pool

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/internal/hedge"
)

// An attempt to connect that outlasts the calls that wait for it goes on beside newer ones, for
// [follow.SlowLimit] at most. This file keeps such attempts bounded, and knows what they wait for.

const (
	connectTimeouts = follow.ConnectTimeouts
	// maxSlowAttempts is how many attempts may go on at once. Further ones end after connectTimeouts.
	maxSlowAttempts = 8
)

// A stage is a part of connecting that an error names if it is slow.
type stage uint8

const (
	lookingUp stage = iota
	awaitingCredentials
	shakingHands // in TLS
	dialling
	stages
)

// stageTimeouts has the form of [ErrTimeout] for each stage.
var stageTimeouts = [stages]error{
	lookingUp:           fmt.Errorf("connecting: looking up the host name: %w", ErrTimeout),
	awaitingCredentials: fmt.Errorf("connecting: asking for credentials: %w", ErrTimeout),
	// A server without TLS may never answer.
	shakingHands: fmt.Errorf("connecting: TLS handshake: %w (check whether the port uses TLS)", ErrTimeout),
	dialling:     fmt.Errorf("connecting: dialling: %w", ErrTimeout),
}

// attempts describes the attempts to connect that are running.
type attempts struct {
	running  atomic.Int32
	inStage  [stages]atomic.Int32
	endpoint atomic.Pointer[string] // that the newest is trying; nil while it locates the server
}

// enter notes that an attempt is in a stage until it calls leave.
func (a *attempts) enter(s stage) (leave func()) {
	a.inStage[s].Add(1)
	return func() { a.inStage[s].Add(-1) }
}

// connectTimeout returns the error for calls that time out while the pool connects.
func (d *dialer) connectTimeout() error {
	endpoint := d.attempts.endpoint.Load()
	switch {
	case endpoint == nil && d.address.MasterName != "":
		return errLocateTimeout
	case endpoint == nil:
		return errConnectTimeout
	}
	for s := range stages {
		if d.attempts.inStage[s].Load() > 0 {
			return d.blame(*endpoint, stageTimeouts[s])
		}
	}
	return d.blame(*endpoint, errConnectTimeout)
}

// slowLimit returns for how long work may go on that is only slow.
func (s *settings) slowLimit() time.Duration {
	return max(connectTimeouts*s.config.Timeout, follow.SlowLimit)
}

// limitAttempt returns the context of one attempt to connect. The caller calls done when that has ended.
func (d *dialer) limitAttempt(ctx context.Context) (_ context.Context, done func()) {
	limit := d.slowLimit()
	if d.attempts.running.Add(1) > maxSlowAttempts {
		limit = connectTimeouts * d.config.Timeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	return ctx, func() {
		cancel()
		d.attempts.running.Add(-1)
	}
}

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
