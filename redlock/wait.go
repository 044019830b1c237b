package redlock

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/lockctx"
	"github.com/redquorum/go-redlock/internal/waiting"
)

// maxCompeting bounds the attempts under way of callers who wait. It is far more than the nodes need to be busy. If a
// process that waits for many thousand locks asked for all of them at once, the replies would come too late.
const maxCompeting = 128

// retry makes attempts until one succeeds or there is a reason to stop.
//
// Callers of one process queue up for a lock, and the first competes for it. If others hold the lock
// it waits by the rules of package waiting. Readers take no votes from each other, so they queue up
// only after a refusal.
func (l *Locker) retry(ctx context.Context, t *target) (*Lock, error) {
	c := contender{target: t, locker: l}
	defer c.end()
	if t.config.Shared {
		c.local = new(localQueue)
	} else if c.local, c.isHead = l.localQueues.join(ctx, t.localKey(), l.ops.Closing.Done()); !c.isHead {
		return nil, l.gaveUp(ctx, t, c.local, nil)
	}
	c.policy = waiting.Waiter{
		MinDelay: t.config.MinDelay, MaxDelay: t.config.MaxDelay,
		AlwaysPoll: t.config.Compat.SteadyDelay, Random: rand.N[time.Duration], Role: t.role(),
	}
	c.begin(ctx)
	for attempt := 1; ; attempt++ {
		k, err := c.compete(ctx)
		t.hasTurn = false
		if k == nil {
			return nil, err
		}
		if err == nil {
			c.won(k)
			return k, nil
		}
		failed := err.(*QuorumError) //nolint:errorlint // conclude returns no other
		if failed.Ended == nil || failed.quorumReplied() {
			c.local.asking.Store(0)
		}
		if failed.Ended != nil {
			return nil, l.gaveUp(ctx, t, c.local, failed)
		}
		c.last = failed
		c.local.note(failed, l.now())
		switch {
		case c.exhausted(), attempt == t.config.MaxAttempts:
			return nil, failed.clone()
		case failed.is(ErrTaken):
			l.pacer.reachedQuorum()
			if !c.isHead && c.waitedBehindReader(ctx) {
				continue
			}
			c.met = true
			c.awaitTurn(ctx, c.nameToQueueFor(), refusedEvent(failed, l.now()-k.attempt.began))
		case failed.paused():
			l.awaitPause(ctx, t, failed)
		default:
			c.awaitNodes(ctx)
		}
	}
}

// gaveUp returns the error of a caller in a local queue whose wait has ended. cut is its own attempt, if
// that was cut short. The last complete attempt knows more, unless the nodes have hung since.
func (l *Locker) gaveUp(ctx context.Context, t *target, local *localQueue, cut *QuorumError) error {
	last, silence := local.last.Load(), local.silence(l.now())
	if (last == nil || last.is(ErrTaken)) && l.hangs(ctx, t.keys[0], silence) {
		last = cmp.Or(cut, l.nothingSent("acquire", t.names, nil)).asOutage()
	}
	return l.interrupted(ctx, t, cmp.Or(last, cut))
}

// selfWait returns an error if ctx ends with a lock of this Locker on one of the names. The wait
// would then end before the name is free. The error matches what waiting would have led to.
func (l *Locker) selfWait(ctx context.Context, t *target) error {
	for lock := range lockctx.EndsWith(ctx) {
		k := lock.(*Lock)
		own := slices.DeleteFunc(k.Names(), func(name string) bool { return !slices.Contains(t.names, name) })
		if k.locker != l || len(own) == 0 {
			continue
		}
		failed := l.nothingSent("acquire", t.names, nil)
		failed.Outcome, failed.Held, failed.Owner = ErrTaken, own, k.Owner()
		failed.Detail = "the caller would wait for its own lock, and locks are not reentrant"
		if t.config.MaxWait < config.Unlimited {
			failed.Ended = context.DeadlineExceeded
		}
		return failed
	}
	return nil
}

// interrupted returns the error of a wait that ctx or Close has ended, with what the last attempt met.
func (l *Locker) interrupted(ctx context.Context, t *target, last *QuorumError) error {
	ended := lockctx.Ended(ctx)
	if ended == nil {
		return ErrClosed
	}
	failed := cmp.Or(last, l.nothingSent("acquire", t.names, ended)).clone()
	failed.Ended = ended
	return failed
}

// await returns when one of the channels says so, or when ctx ends or the Locker is closed.
func (l *Locker) await(ctx context.Context, done <-chan struct{}, timeout <-chan time.Time) {
	select {
	case <-done: // This is much cheaper than the select below.
		return
	default:
	}
	select {
	case <-done:
	case <-timeout:
	case <-ctx.Done():
	case <-l.ops.Closing.Done():
	}
}

// yieldToWaiter gives a woken waiter the time to take the lock.
func (l *Locker) yieldToWaiter(ctx context.Context, key string) {
	window := l.queues.claimWindow(l.queueNode(key), key)
	l.await(ctx, nil, time.After(waiting.Yield(window, untilDeadline(ctx))))
}

// attemptOnce makes a single attempt. If others wait, it lets them pass first.
func (l *Locker) attemptOnce(ctx context.Context, t *target) (*Lock, error) {
	if i := slices.IndexFunc(t.keys, l.queues.isContended); i >= 0 && !t.config.Compat.SteadyDelay && !t.config.Shared {
		l.yieldToWaiter(ctx, t.keys[i])
		if ctx.Err() != nil || l.isClosed() {
			return nil, l.interrupted(ctx, t, nil)
		}
	}
	k, err := l.attempt(ctx, t)
	if k != nil && err != nil {
		failed := err.(*QuorumError) //nolint:errorlint // conclude returns no other
		if failed.Ended != nil && !failed.quorumReplied() && l.hangs(ctx, t.keys[0], l.now()-k.attempt.began) {
			return k, failed.asOutage()
		}
	}
	return k, err
}

// contender is one call of Acquire that competes for a lock.
type contender struct {
	*target
	locker *Locker
	local  *localQueue // a private one while a reader is not the head
	isHead bool
	waiter *waiter      // nil until the caller has to wait
	bar    *time.Ticker // nil unless the caller keeps new readers out

	policy   waiting.Waiter
	acquired bool          // the caller has the lock
	met      bool          // others hold the lock, or want it
	wanted   string        // the key that the caller has queued for
	blocked  waiting.Nodes // where an outer lock of the caller has that key
	last     *QuorumError  // why the caller does not have the lock, or nil if that is not known yet
}

// begin waits for the caller's turn if others are known to come first.
func (c *contender) begin(ctx context.Context) {
	last := c.local.last.Load()
	ahead := last != nil && last.is(ErrTaken) // the last head has the lock, or has met others
	contended := slices.IndexFunc(c.keys, c.locker.queues.isContended)
	if (ahead || contended >= 0) && !c.config.Shared {
		c.awaitTurn(ctx, c.names[max(contended, 0)], waiting.Event{Kind: waiting.Yielded})
	}
}

// compete makes an attempt when there is room for one. It returns no lock if the wait is over, or an adapter has no token.
func (c *contender) compete(ctx context.Context) (*Lock, error) {
	l := c.locker
	if ctx.Err() == nil && !l.isClosed() {
		c.local.asking.CompareAndSwap(0, int64(max(l.now(), 1)))
		select {
		case l.competing <- struct{}{}:
			defer func() { <-l.competing }() // even if an adapter's function panics
			return l.attempt(ctx, c.target)
		case <-ctx.Done():
		case <-l.ops.Closing.Done():
		}
	}
	return nil, l.gaveUp(ctx, c.target, c.local, nil)
}

// won notes that the caller has the lock.
func (c *contender) won(k *Lock) {
	c.locker.pacer.reachedQuorum()
	c.local.asking.Store(0)
	c.local.outage = 0
	if !c.config.Shared {
		here := c.locker.heldBy(c.target, c.names, c.config.TTL) // for those who give up before the next has asked
		here.Refused = 0
		c.local.note(here, c.locker.now())
	}
	if c.met {
		k.waited, k.waitedFor = max(k.attempt.began-c.asked, 1), c.wanted
	}
	c.acquired = true
}

// end leaves the queues, and notes that others want the lock.
func (c *contender) end() {
	if c.waiter != nil {
		if c.policy.MustLeave(c.acquired) {
			c.locker.queues.leave(c.waiter)
		}
		c.letReadersIn()
		c.locker.wakeups.forget(c.waiter.number)
	}
	if c.met {
		c.locker.queues.markContended(c.wanted)
	}
	if c.isHead {
		if c.acquired && c.config.Shared {
			c.locker.localQueues.admit(c.localKey(), c.local)
		}
		c.locker.localQueues.leave(c.localKey(), c.local)
	}
	c.learnFrom(c.local)
}

// heldBy is the error of callers who give up before they have asked all nodes: others hold the lock or come first.
func (l *Locker) heldBy(t *target, held []string, left time.Duration) *QuorumError {
	return &QuorumError{
		Op: "acquire", Names: t.names, Held: held,
		Quorum: lease.Quorum(len(l.nodes)), Refused: 1, Outcome: ErrTaken, TTL: left,
	}
}

// exhausted notes since when there is an outage, and reports whether the attempt that failed was the last.
func (c *contender) exhausted() bool {
	now, outage := c.locker.now(), c.last.is(ErrNoQuorum) && !c.last.paused()
	switch {
	case !outage:
		c.local.outage = 0
	case c.local.outage == 0:
		c.local.outage = now
	}
	return c.last.fatal || outage && c.tolerance(now) <= 0
}

// tolerance returns for how much longer the caller puts up with an outage. An outage that callers before it have met
// counts from the moment this caller came: they must not spend their tolerance one after another.
func (c *contender) tolerance(now time.Duration) time.Duration {
	return c.config.OutageTolerance - (now - max(c.local.outage, c.asked))
}

// awaitNodes waits until the caller may retry during an outage, or its tolerance is over. Nodes can
// be back at any time, so a retry delay above the default does not count: it is about holders.
func (c *contender) awaitNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, c.tolerance(c.locker.now()))
	defer cancel()
	pause := min(c.config.MinDelay, DefaultMinRetryDelay)
	pause += rand.N(min(c.config.MaxDelay, DefaultMaxRetryDelay) - pause + 1)
	c.locker.await(ctx, nil, time.After(pause))
	c.locker.awaitRetry(ctx)
}
