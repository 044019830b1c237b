// Package leader makes one of several processes the leader. If it ends, is paused or is cut off,
// another one takes over.
//
//	err := leader.Run(ctx, locker, "scheduler", func(ctx context.Context, term *redlock.Lock) error {
//		return schedule(ctx) // ctx ends with the term
//	})
//
// The leader is the holder of an ordinary lock. So package redlock/admin says who leads
// ([github.com/redquorum/go-redlock/redlock/admin.Admin.Inspect]) and reports changes
// ([github.com/redquorum/go-redlock/redlock/admin.Admin.Watch], see the example). The observer of
// the Locker gets the beginning and the end of each term, for metrics.
package leader

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// Pauses between two terms, or two attempts to be elected.
const (
	usualPause   = time.Second
	longestPause = time.Minute
)

// Run competes for the lock on name until ctx ends, and calls lead whenever it has the lock. It competes
// again when lead has returned, and after lost locks, outages of the nodes and pauses of this process. It
// never calls lead before the last call has returned.
//
// The context of lead ends when the term does. Then lead must return, because another process may lead
// already. Where a late write does harm, let the resource refuse old numbers: term.FencingToken is larger
// than that of every earlier leader. See [redlock.WithFencing].
//
// When ctx ends, Run waits until lead has returned, releases the lock, and returns nil. The next leader
// takes over at once. When a leader crashes, nobody leads until the TTL is over ([redlock.WithTTL]).
//
// Run pauses for a second between two terms. If lead returns an error within the first minute of a term, the
// pause doubles each time, up to a minute. Errors that lead returns while it leads, and failures to get the lock, go to
// the log ([redlock.WithLogger]). If lead hangs, the term goes on; [redlock.WithMaxHold] limits it.
//
// If the Locker has no logger, [log/slog.Default] gets one such line a minute at most, and none for
// a lock that another candidate holds.
//
// A logger that blocks does not keep Run from competing. While one line is being written, Run drops
// further ones. Before it returns, it waits for the line that is being written.
//
// Run also keeps trying after a permanent failure, such as a missing permission,
// because it may be corrected on the nodes. If ctx ends and Run has neither led nor seen another
// candidate, it returns that failure instead of nil.
//
// Run returns [redlock.ErrConfig] if the name or an option makes no sense, and [redlock.ErrClosed]
// after [redlock.Locker.Shutdown] or Close.
func Run(ctx context.Context, locker *redlock.Locker, name string, lead func(ctx context.Context, term *redlock.Lock) error, opts ...redlock.LockOption) error {
	name = strings.Clone(name) // The log may be written after Run has returned.
	set := node.SetOf(locker)
	opts = append([]redlock.LockOption{
		redlock.WithFencing(true), redlock.WithMinHold(0), redlock.WithMaxWait(math.MaxInt64),
		config.Exclusive("leadership"), config.CallsAgain(),
	}, opts...)

	c := candidate{locker: set, name: name, logging: make(chan struct{}, 1)}
	err := c.compete(ctx, locker, lead, opts)
	c.awaitLog() // If this were deferred, a logger that blocks would hold up a panic of lead.
	return err
}

// compete is the loop of Run.
func (c *candidate) compete(ctx context.Context, locker *redlock.Locker, lead func(context.Context, *redlock.Lock) error, opts []redlock.LockOption) error {
	set := c.locker
	for pause := usualPause; ; {
		var failed error
		var elected time.Duration
		err := locker.Do(ctx, c.name, func(ctx context.Context, term *redlock.Lock) error {
			elected, c.competed = set.Clock.Elapsed(), true
			if err := lead(ctx, term); ctx.Err() == nil {
				failed = err
			}
			return nil
		}, opts...)
		c.note(err)

		switch {
		case ctx.Err() != nil:
			return c.result()
		case errors.Is(err, redlock.ErrConfig), errors.Is(err, redlock.ErrClosed):
			return err
		case failed != nil && set.Clock.Elapsed()-elected < longestPause:
			pause = min(2*pause, longestPause)
		default:
			pause = usualPause
		}

		// A standby is no news for a logger that the program has not chosen.
		standsBy := set.Logger == config.DefaultLogger && errors.Is(err, redlock.ErrTaken)
		if err = cmp.Or(failed, err); err != nil && !standsBy {
			c.log(err)
		}
		select {
		case <-time.After(pause):
		case <-set.Ops.Closing.Done(): // Do returns ErrClosed
		case <-ctx.Done():
			return c.result()
		}
	}
}

// candidate is what one Run has learned about its chance to be elected.
type candidate struct {
	locker *node.Set
	name   string

	competed   bool          // it has led, or others were ahead of it
	failure    error         // the latest permanent failure
	quietUntil time.Duration // the default logger gets nothing before then
	logging    chan struct{} // is full while a line is being written
}

// note takes the result of one call of Do.
func (c *candidate) note(err error) {
	// A wait can meet others first and fail later. Then only the Locker remembers them.
	if errors.Is(err, redlock.ErrTaken) || c.locker.Locks.Contended(c.name) {
		c.competed = true
	}
	if permanent(err) && (c.failure == nil || errors.Is(err, redlock.ErrNoQuorum)) { // an interrupted attempt says less
		c.failure = err
	}
}

// log reports why the candidate does not lead, and never blocks.
func (c *candidate) log(err error) {
	logger := c.locker.Logger
	if logger == config.DefaultLogger {
		now := c.locker.Clock.Elapsed()
		if now < c.quietUntil {
			return
		}
		c.quietUntil = now + time.Minute
	}

	select {
	case c.logging <- struct{}{}:
		go func() {
			logger.Warn("not leading", "name", c.name, "reason", err)
			<-c.logging
		}()
	default: // Lines are at least a second apart, so only a logger that stalls loses any.
	}
}

// awaitLog waits until the last line is written. No further line is written afterwards.
func (c *candidate) awaitLog() { c.logging <- struct{}{} }

// result is what Run returns when its context has ended.
func (c *candidate) result() error {
	if c.competed {
		return nil
	}
	return c.failure
}

// permanent reports whether there can be no quorum until some configuration is changed.
func permanent(err error) bool {
	var failed *redlock.QuorumError
	if !errors.As(err, &failed) || len(failed.Nodes) == 0 {
		return false
	}

	usable := 0
	for _, n := range failed.Nodes {
		if !pool.Permanent(n.Err) {
			usable++
		}
	}
	return usable < failed.Quorum
}
