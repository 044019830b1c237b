// Package leader elects one of several processes as the leader. If the leader exits, is suspended
// or loses its connection to Redis, another process takes over. Every process calls [Run] with the
// same name:
//
//	err := leader.Run(ctx, locker, "scheduler", func(ctx context.Context, term *redlock.Lock) error {
//		return schedule(ctx) // ctx ends with the term
//	})
//
// The leader is the holder of an ordinary lock, and its term is the time for which it holds that
// lock. You can therefore use the tools of package [github.com/redquorum/go-redlock/redlock/admin]:
// its Inspect tells you who leads, and its Watch reports changes of leader, as the example shows.
// For metrics, the observer of the Locker receives the beginning and the end of each term.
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

// Run competes for the lock on name until ctx ends, and calls lead each time this process wins the
// lock and so becomes the leader. Run competes again after lead has returned, and also after a lost
// lock or an outage. It never calls lead while an earlier call is still running.
//
// The context passed to lead is cancelled when this process stops being the leader. lead must then
// return, because another process may already be leading. If a late write by a former leader would
// do harm, send term.FencingToken with each write, and have the database refuse outdated numbers.
// Each leader's number is larger than those of all earlier leaders. See [redlock.WithFencing].
//
// When ctx ends, Run waits for lead to return, releases the lock, and returns nil. Another process
// then takes over at once. If the leader crashes instead, there is no leader until its lock has
// expired (see [redlock.WithTTL]). If lead hangs, its process remains the leader, unless you limit
// the length of a term with [redlock.WithMaxHold].
//
// # Errors and retries
//
// An error from lead does not end Run. Run normally waits one second before it competes again, and
// backs off to at most one minute if lead keeps failing.
//
// Run does not give up after a permanent failure, such as a missing permission, because somebody
// may correct it on the nodes. It keeps retrying until ctx ends. If the failure has lasted from the
// start of the call until then, Run returns it as its error.
//
// Run returns [redlock.ErrConfig] if the name or an option is invalid. It returns
// [redlock.ErrClosed] after [redlock.Locker.Shutdown] or [redlock.Locker.Close].
//
// # Logging
//
// Run logs to the Locker's logger (see [redlock.WithLogger]) when it fails to get the lock, and
// when your function returns an error during its term. If the Locker has no logger, Run writes at
// most one line a minute to [log/slog.Default]. A logger that blocks does not hold up the election,
// but keeps Run from returning.
func Run(ctx context.Context, locker *redlock.Locker, name string, lead func(ctx context.Context, term *redlock.Lock) error, opts ...redlock.LockOption) error {
	name = strings.Clone(name) // The log may be written after Run has returned.
	set := node.SetOf(locker)
	opts = append([]redlock.LockOption{
		redlock.WithFencing(true), redlock.WithMinHold(0), redlock.WithMaxWait(math.MaxInt64),
		config.Exclusive("leadership"), config.CallsAgain(),
	}, opts...)

	c := candidate{locker: set, name: name, failures: make(logSlot, 1), elections: make(logSlot, 1)}
	err := c.compete(ctx, locker, lead, opts)
	c.awaitLog() // If this were deferred, a logger that blocks would hold up a panic of lead.
	return err
}

// compete is the loop of Run.
//
// The pause between terms doubles each time lead fails within the first minute of a term. Outages
// and suspensions of the process do not end the loop.
func (c *candidate) compete(ctx context.Context, locker *redlock.Locker, lead func(context.Context, *redlock.Lock) error, opts []redlock.LockOption) error {
	set := c.locker
	for pause := usualPause; ; {
		var failed error
		var elected time.Duration
		err := locker.Do(ctx, c.name, func(ctx context.Context, term *redlock.Lock) error {
			elected, c.competed = set.Clock.Elapsed(), true
			c.logElection()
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
			c.log(err, failed == nil)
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
	isLogged   bool          // the latest line says that it was not elected

	failures, elections logSlot // Each kind has its own, so that good news displaces no failure.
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

// log reports why the candidate does not lead, and never blocks. A new term is no proof that a failure of
// lead itself has ended, so only that of an election gets a line for its end.
func (c *candidate) log(err error, ofElection bool) {
	if c.locker.Logger == config.DefaultLogger {
		now := c.locker.Clock.Elapsed()
		if now < c.quietUntil {
			return
		}
		c.quietUntil = now + time.Minute
	}

	c.isLogged = ofElection
	c.failures.write(func() { c.locker.Logger.Warn("not leading", "name", c.name, "reason", err) })
}

// logElection ends the failure that the log has last reported.
func (c *candidate) logElection() {
	if c.isLogged {
		c.isLogged, c.quietUntil = false, 0
		c.elections.write(func() { c.locker.Logger.Info("leading", "name", c.name) })
	}
}

// awaitLog waits until the last lines are written. No further line is written afterwards.
func (c *candidate) awaitLog() {
	c.failures <- struct{}{}
	c.elections <- struct{}{}
}

// A logSlot is full while a line is being written.
type logSlot chan struct{}

func (s logSlot) write(line func()) {
	select {
	case s <- struct{}{}:
		go func() {
			line()
			<-s
		}()
	default: // Lines are at least a second apart, so only a logger that stalls loses any.
	}
}

// result is what Run returns when its context has ended.
func (c *candidate) result() error {
	if c.competed {
		return nil
	}
	return c.failure
}

// permanent reports whether there can be no quorum until some configuration is changed.
func permanent(err error) bool {
	failed, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok || len(failed.Nodes) == 0 {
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
