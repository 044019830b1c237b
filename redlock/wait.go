package redlock

import (
	"cmp"
	"context"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/lockctx"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// maxCompeting bounds the attempts under way of callers who wait. It is far more than the nodes need to be busy. If a
// process that waits for many thousand locks asked for all of them at once, the replies would come too late.
const maxCompeting = 128

// retry makes attempts until one succeeds or there is a reason to stop.
//
// Callers of one process queue up for a lock, and the first competes for it. If others hold the lock
// it joins the queue on a node, and sleeps until a release calls it (see queues) or it is time to try again.
func (l *Locker) retry(ctx context.Context, t *target) (*Lock, error) {
	key := lineKey{t.keys[0], t.config.OutageTolerance, bits.Len64(uint64(max(t.config.MaxDelay, DefaultMaxRetryDelay)))}
	if len(t.keys) > 1 {
		key.keys = scripts.Reserved + quoted(t.keys) // no single key begins like that
	}
	line, first := l.lines.join(ctx, key, l.ops.Closing.Done())
	defer t.learnFrom(line)
	if !first {
		return nil, l.gaveUp(ctx, t, line, nil)
	}
	defer l.lines.leave(key, line)

	c := contender{target: t, locker: l, line: line}
	defer c.end()
	c.begin(ctx)
	for attempt := 1; ; attempt++ {
		k, err := c.compete(ctx)
		if k == nil {
			return nil, err
		}
		if err == nil {
			c.won(k)
			return k, nil
		}
		failed := err.(*QuorumError) //nolint:errorlint // conclude returns no other
		if failed.Ended == nil || failed.quorumReplied() {
			line.asking.Store(0)
		}
		if failed.Ended != nil {
			return nil, l.gaveUp(ctx, t, line, failed)
		}
		c.last, c.took = failed, l.now()-k.attempt.began
		line.note(failed, l.now())
		c.attempts++
		switch {
		case c.exhausted(), attempt == t.config.MaxAttempts:
			return nil, failed.clone()
		case failed.is(ErrTaken):
			l.pacer.reachedQuorum()
			c.met = true
			c.awaitTurn(ctx, c.nameToQueueFor())
		case failed.Pause > 0:
			l.awaitPause(ctx, t, failed)
		default:
			c.awaitNodes(ctx)
		}
	}
}

// gaveUp returns the error of a caller in a line whose wait has ended. cut is its own attempt, if
// that was cut short. The last complete attempt knows more, unless the nodes have hung since.
func (l *Locker) gaveUp(ctx context.Context, t *target, line *line, cut *QuorumError) error {
	last, silence := line.last.Load(), line.silence(l.now())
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
	case <-done:
	case <-timeout:
	case <-ctx.Done():
	case <-l.ops.Closing.Done():
	}
}

// letPass gives a waiter that was called the time to come: we are awake, and would always be faster.
func (l *Locker) letPass(ctx context.Context, key string) {
	l.await(ctx, nil, time.After(briefly(ctx, l.queues.arrivalTimeout(l.queueNode(key), key))))
}

// attemptOnce makes a single attempt. If others wait, it lets them pass first.
func (l *Locker) attemptOnce(ctx context.Context, t *target) (*Lock, error) {
	if i := slices.IndexFunc(t.keys, l.queues.isContended); i >= 0 && !t.config.Compat.SteadyDelay {
		l.letPass(ctx, t.keys[i])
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

// briefly returns d, or half of the time until ctx ends: there must be time for an attempt.
func briefly(ctx context.Context, d time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return min(d, time.Until(end)/2)
	}
	return d
}

// contender is one call of Acquire that competes for a lock.
type contender struct {
	*target
	locker *Locker
	line   *line
	waiter *waiter // nil until the caller has to wait

	met      bool          // others hold the lock, or want it
	wanted   string        // the key that it has queued for
	attempts int           // that have failed since a release called us
	splits   int           // attempts in a row that may have split the votes
	last     *QuorumError  // why the lock is not ours; nil: not known yet
	took     time.Duration // how long the last attempt took
}

// begin waits for the caller's turn if others are known to come first.
func (c *contender) begin(ctx context.Context) {
	last := c.line.last.Load()
	ahead := last != nil && last.is(ErrTaken) // the last head has the lock, or has met others
	contended := slices.IndexFunc(c.keys, c.locker.queues.isContended)
	if contended >= 0 && c.locker.queues.queueElsewhere(c.keys[contended]) {
		c.locker.letPass(ctx, c.keys[contended])
	}
	if ahead || contended >= 0 {
		c.awaitTurn(ctx, c.names[max(contended, 0)])
	}
}

// compete makes an attempt when there is room for one. It returns no lock if the wait is over, or an adapter has no token.
func (c *contender) compete(ctx context.Context) (*Lock, error) {
	l := c.locker
	if ctx.Err() == nil && !l.isClosed() {
		c.line.asking.CompareAndSwap(0, int64(max(l.now(), 1)))
		select {
		case l.competing <- struct{}{}:
			defer func() { <-l.competing }() // even if an adapter's function panics
			return l.attempt(ctx, c.target)
		case <-ctx.Done():
		case <-l.ops.Closing.Done():
		}
	}
	return nil, l.gaveUp(ctx, c.target, c.line, nil)
}

// won notes that the caller has the lock.
func (c *contender) won(k *Lock) {
	c.locker.pacer.reachedQuorum()
	c.line.asking.Store(0)
	c.line.outage = 0
	here := c.locker.heldBy(c.target, c.names, c.config.TTL) // for those who give up before the next has asked
	here.Refused = 0
	c.line.note(here, c.locker.now())
	if c.met {
		k.waited, k.waitedFor = max(k.attempt.began-c.asked, 1), c.wanted
	}
	if w := c.waiter; w != nil && w.called && w.placed {
		w.key = "" // the call has taken it out of the queue
	}
}

// end leaves the queue, and notes that others want the lock.
func (c *contender) end() {
	if c.waiter != nil {
		c.locker.queues.forget(c.waiter)
	}
	if c.met {
		c.locker.queues.markContended(c.wanted)
	}
}

// longestPause is less than half of the five minutes for which queue.lua keeps a queue.
const longestPause = 2 * time.Minute

// nameToQueueFor returns a name that others hold: that of the present queue, if others still have it.
func (c *contender) nameToQueueFor() string {
	present := func(name string) bool { return c.waiter != nil && c.waiter.key == c.locker.config.KeyPrefix+name }
	return c.last.busy[max(slices.IndexFunc(c.last.busy, present), 0)]
}

// awaitTurn waits in the queue for a name that others hold, until the caller is called or should try again.
func (c *contender) awaitTurn(ctx context.Context, name string) {
	l, key := c.locker, c.locker.config.KeyPrefix+name
	if c.waiter == nil {
		c.waiter = l.queues.newWaiter(c.config.MaxDelay)
	}
	w := c.waiter
	c.wanted = key
	for len(w.news) > 0 { // it has come during the attempt
		if c.isTurn(<-w.news) {
			return
		}
	}
	delay, poll, quiet := c.delays(ctx, l.queueNode(key))
	join := func() time.Duration {
		if !l.queues.join(w, key, l.now()-c.asked, quiet) { //nolint:contextcheck // the subscription outlives this call
			return poll
		}
		return briefly(ctx, DefaultMinRetryDelay+l.queues.callTimeout(w.node, key)) // unless it replies; it may hang
	}

	timer := time.NewTimer(join())
	defer timer.Stop()
	for rejoined := false; ; {
		select {
		case n := <-w.news:
			switch {
			case c.isTurn(n):
				return
			case n.joined:
				c.line.asking.Store(0)
				c.met = true // somebody is before us, or on the way, or has the lock
				if c.last == nil && (n.place.Left > 0 || n.place.Before > 0) {
					c.last = l.heldBy(c.target, []string{name}, n.place.Left)
					c.line.note(c.last, c.locker.now())
				}
				timer.Reset(c.pause(ctx, delay, quiet, n.place))
			case n.failed && w.node == l.queueNode(key):
				timer.Reset(poll)
			case n.failed, w.key == "", w.node == n.node, w.node != l.queueNode(key):
				timer.Reset(join()) // a subscription or the queue's node has changed: our place may be lost
			}
		case <-timer.C:
			if rejoined || !w.placed || c.last != nil {
				return
			}
			rejoined = true
			timer.Reset(join()) // by now the called waiter has come, or it is our turn
		case <-ctx.Done():
			return
		case <-l.ops.Closing.Done():
			return
		}
	}
}

// isTurn takes news, and reports whether it is the caller's turn. The reply to a join can say so, because we may not hear
// the call. If both come, they are about one turn.
func (c *contender) isTurn(n news) bool {
	w := c.waiter
	w.placed = w.placed || n.joined
	turn := n.called || n.joined && n.place.Called && n.place.Before == 0
	if !turn || w.called {
		return false
	}
	w.called, c.attempts = true, 0 // the lock was free
	return true
}

// delays counts splits, and returns
//   - delay: the retry delay, at random
//   - poll: when to try again if no queue can be joined
//   - quiet: for how long a free key calls nobody, as others may hold the lock elsewhere; or 0
func (c *contender) delays(ctx context.Context, node int) (delay, poll, quiet time.Duration) {
	q := &c.locker.queues
	delay = min(c.config.MinDelay+rand.N(c.config.MaxDelay-c.config.MinDelay+1), longestPause)
	poll = max(delay, c.locker.lines.leastPause())
	switch {
	case c.last == nil: // no node was asked, so the lock may be free: only the first waiter has to have a chance
		poll = briefly(ctx, min(poll, q.arrivalTimeout(node, c.wanted)))
	case c.last.Granted > 0 || c.last.Nodes[node].Vote == VoteFailed || c.waiter.called:
		// Others may have the votes of other nodes. Then a call means nothing, even if the key is free at this one.
		// They need about as long as we did, unless we waited for a node that hangs.
		others := min(max(c.took, minRoundTrip), q.callTimeout(node, c.wanted))
		c.splits++
		poll = min(poll, 1+rand.N(others<<min(c.splits, 16)))
		quiet = poll
	}
	return delay, poll, quiet
}

// minRoundTrip stands in for an attempt that was too short to measure.
const minRoundTrip = 250 * time.Microsecond

// heldBy is the error of callers who give up before they have asked all nodes: others hold the lock or come first.
func (l *Locker) heldBy(t *target, held []string, left time.Duration) *QuorumError {
	return &QuorumError{
		Op: "acquire", Names: t.names, Held: held,
		Quorum: lease.Quorum(len(l.nodes)), Refused: 1, Outcome: ErrTaken, TTL: left,
	}
}

// lostCall is how long a lock may be free before the first waiter finds out that a call was lost.
const lostCall = 5 * time.Second

// pause returns how long a waiter in a queue sleeps unless it is called. The first tries again after
// twice the shortest retry delay, then less and less often, and when the holder's TTL ends. The others leave time to
// those before them. It resets splits when it finds the key held.
func (c *contender) pause(ctx context.Context, delay, quiet time.Duration, place scripts.Joined) time.Duration {
	q, least := &c.locker.queues, c.locker.lines.leastPause()
	arrival := q.arrivalTimeout(c.waiter.node, c.wanted) // by then, a waiter that was called has come, or will not
	mute := c.waiter.process == c.locker.wakeups.mute    // nobody can call us
	switch {
	case c.last == nil, mute && c.attempts == 0: // a waiter that was called may have come and gone
		return briefly(ctx, max(arrival, min(place.Coming, lostCall), least))
	case quiet > 0 && c.last.Refused < c.last.Quorum: // contenders have split the votes
		return quiet
	case place.Left > 0:
		c.splits = 0
	case quiet > 0: // this node has lost the key; or three have split the votes, and all wait
		return quiet + min(behind(delay, place), rand.N(arrival<<min(c.splits, 16)))
	}
	if mute || c.config.Compat.SteadyDelay || c.last.foreignHolder { // no release calls us
		return max(delay, least)
	}
	pause := min(max(c.config.MinDelay, least), longestPause)
	pause = max(pause, min(pause<<min(c.attempts, 16), lostCall))
	for _, left := range []time.Duration{place.Left, c.last.TTL} {
		if left > 0 {
			pause = min(pause, min(left, longestPause)+time.Millisecond) // the precision of Redis
		}
	}
	others := behind(delay, place)
	if q.isContended(c.waiter.key) { // until a moment ago, the lock changed hands quickly: the node may hang
		others = min(others, contendedFor+rand.N(contendedFor))
	}
	return min(max(pause, least)+others, longestPause)
}

// behind returns how much longer a waiter sleeps than the first. It is random, because those before it may all die.
func behind(delay time.Duration, place scripts.Joined) time.Duration {
	return rand.N(min(time.Duration(min(place.Before, 1000))*delay, 30*time.Second) + 1)
}

// exhausted notes since when there is an outage, and reports whether the attempt that failed was the last.
func (c *contender) exhausted() bool {
	now, outage := c.locker.now(), c.last.is(ErrNoQuorum) && c.last.Pause == 0
	switch {
	case !outage:
		c.line.outage = 0
	case c.line.outage == 0:
		c.line.outage = now
	}
	return c.last.fatal || outage && c.tolerance(now) <= 0
}

// tolerance returns for how much longer the caller puts up with an outage. An outage that callers before it have met
// counts from the moment this caller came: they must not spend their tolerance one after another.
func (c *contender) tolerance(now time.Duration) time.Duration {
	return c.config.OutageTolerance - (now - max(c.line.outage, c.asked))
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
