package redlock

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/lockctx"
	"github.com/redquorum/go-redlock/internal/scripts"
)

const (
	maxPermitPause = 5 * time.Second // bounds for how long a lost wake-up leaves a permit idle
	maxPermitTries = 4               // how many free permits a caller tries without a pause
	oldPermits     = 32              // versions without the semaphore's queue use no more
)

// applicant is one caller that wants a permit. It follows these rules:
//
//  1. It tries the permit that is most likely free, unless others are known to wait.
//  2. It joins the semaphore's queue. A release wakes the first waiter with the permit's number.
//  3. The first waiter surveys the permits after joining, so that it misses no release, and offers
//     the free ones to the whole queue. Those behind it need not look.
//  4. Waiters rejoin with backoff, because permits expire and wake-ups get lost. The nth then
//     surveys with a chance of 1/n, in case those before it are frozen. If the queue has stalled,
//     one waiter of each process surveys, and repeats its offers for as long as permits stay free.
//  5. From its second pause on, the first waiter also waits for one permit as for a lock. Older
//     versions hand over in those queues, and would never leave a permit free.
//  6. A caller that cannot queue polls, and tries what it finds.
//  7. When one caller of a process finds no quorum, all look, so that their tolerance begins.
type applicant struct {
	*semaphore
	wish *target // the caller's options, and the last permit

	lock    *Lock
	permit  int           // the number of lock
	tried   map[int]error // why each permit that was tried is not ours
	last    *QuorumError  // what was learnt last
	offers  int           // how many it has accepted
	sawFree bool          // its last turn found free permits
	rounds  int           // pauses so far
	outage  time.Duration // since when there has been no quorum, or 0
	asking  time.Duration // since when a quorum's reply has been awaited, or 0
}

// acquirePermit implements [node.Permits].
func (l *Locker) acquirePermit(ctx context.Context, name string, size int, opts []LockOption) (*Lock, func(), error) {
	wish, err := l.begin(ctx, "acquire", []string{scripts.Permit(name, size)}, append(slices.Clip(opts), WithMinHold(0), config.Exclusive("a permit")))
	if err != nil {
		return nil, nil, err
	}
	defer l.ops.Done()
	a := &applicant{semaphore: l.semaphore(name, size), wish: wish, tried: map[int]error{}}
	err = a.withinMaxWait(ctx)
	for err != nil && wish.config.WaitForGuard && a.last != nil && a.last.Pause > 0 && !a.over(ctx) {
		for !a.over(ctx) && a.last.Pause > 0 {
			l.awaitPause(ctx, wish, a.last)
			a.try(ctx, a.guess())
		}
		a.rounds = 0
		err = a.withinMaxWait(ctx)
	}
	a.permit = cmp.Or(a.permit, size)
	for permit, failed := range a.tried {
		if permit != a.permit {
			_, _ = l.handOut(nil, a.target(permit), failed) // This only tells the observer.
		}
	}
	k, err := l.handOut(a.lock, a.target(a.permit), err)
	return k, func() { a.passOn(ctx, a.permit) }, err
}

func (a *applicant) target(permit int) *target {
	name := scripts.Permit(a.name, permit)
	t := *a.wish
	t.names, t.keys = []string{name}, []string{a.locker.config.KeyPrefix + name}
	return &t
}

// over reports whether the caller has a permit, or was interrupted.
func (a *applicant) over(ctx context.Context) bool {
	return a.lock != nil || ctx.Err() != nil || a.locker.isClosed()
}

func (a *applicant) lacksQuorum() bool { return a.last != nil && a.last.is(ErrNoQuorum) }

// selfWait returns an error if ctx shows that the caller holds all permits.
func (a *applicant) selfWait(ctx context.Context) (err error) {
	for permit := 1; permit <= a.size; permit++ {
		if err = a.locker.selfWait(ctx, a.target(permit)); err == nil {
			break
		}
	}
	return err
}

// withinMaxWait returns nil if the caller has got a permit.
func (a *applicant) withinMaxWait(ctx context.Context) error {
	if err := a.selfWait(ctx); err != nil && a.wish.config.MaxWait != 0 {
		return err
	}
	l, c, bounded := a.locker, a.wish.config, ctx
	if c.MaxWait > 0 && c.MaxWait < config.Unlimited {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(ctx, c.MaxWait)
		defer cancel()
	}
	once := c.MaxWait == 0 || c.MaxAttempts == 1
	if !a.over(ctx) && (once || !a.hasQueue()) {
		a.try(ctx, a.guess())
	}
	switch {
	case a.over(bounded):
	case !once:
		a.wait(bounded)
	case !a.lacksQuorum() || a.last.fatal:
		a.tryAny(bounded, a.look(bounded).free)
	}
	if a.lock != nil {
		return nil
	}
	failed := cmp.Or(a.last, l.nothingSent("acquire", a.wish.names, nil)).clone()
	if failed.Ended = lockctx.Ended(bounded); failed.Ended == nil && l.isClosed() {
		return ErrClosed
	}
	if a.asking != 0 && !a.lacksQuorum() && l.hangs(bounded, a.key, l.now()-a.asking) {
		return failed.asOutage()
	}
	return failed
}

// try makes one attempt.
func (a *applicant) try(ctx context.Context, permit int) {
	defer func() { a.setUsed(permit, a.lock != nil) }()
	if a.over(ctx) {
		return
	}
	a.setUsed(permit, true)
	a.permit, a.asking = permit, cmp.Or(a.asking, a.locker.now(), 1)
	k, err := a.locker.attempt(ctx, a.target(permit))
	a.tried[permit] = err
	var failed *QuorumError
	if err == nil {
		a.lock = k
		a.failing.Store(false)
	} else if errors.As(err, &failed) && failed.Ended == nil {
		a.last, a.asking = failed, 0
		a.failing.Store(a.lacksQuorum())
	}
	if err == nil || errors.Is(err, ErrTaken) {
		a.outage = 0
		a.locker.pacer.reachedQuorum()
	}
}

func (a *applicant) tryAny(ctx context.Context, free []int) {
	for _, permit := range free[:min(len(free), maxPermitTries)] {
		if a.try(ctx, permit); a.over(ctx) || a.lacksQuorum() {
			return
		}
	}
}

// look surveys the permits. If that fails, an attempt finds out what is wrong.
func (a *applicant) look(ctx context.Context) survey {
	a.asking = cmp.Or(a.asking, a.locker.now(), 1)
	found := a.survey(ctx)
	if found.taken || found.free != nil {
		a.asking = 0
		a.failing.Store(false)
		a.noteTaken()
	} else {
		a.try(ctx, a.guess())
	}
	return found
}

// noteTaken provides the error of a caller that gives up before it has made an attempt.
func (a *applicant) noteTaken() {
	if a.last == nil || !a.last.is(ErrTaken) {
		a.last = a.locker.nothingSent("acquire", a.wish.names, nil)
		a.last.Outcome, a.last.Held = ErrTaken, a.wish.names
	}
}

// wait returns when the caller has a permit or gives up.
func (a *applicant) wait(ctx context.Context) {
	t := a.newTicket()
	defer t.discard(ctx)
	for more := true; more && !a.over(ctx); {
		select {
		case <-t.news: // What follows acts on it.
		default:
		}
		switch {
		case len(t.offered) > 0:
			a.accept(ctx, t, <-t.offered)
		case a.lacksQuorum():
			t.leave()
			more = a.retryInOutage(ctx)
		default:
			more = a.takeTurn(ctx, t)
		}
	}
}

func (a *applicant) retryDelay() time.Duration {
	c := a.wish.config
	return min(c.MinDelay+rand.N(c.MaxDelay-c.MinDelay+1), maxPermitPause)
}

// accept tries a permit that was offered. If offers keep being wrong, it slows down to polling.
func (a *applicant) accept(ctx context.Context, t *ticket, permit int) {
	a.offers++
	switch a.try(ctx, permit); {
	case a.lock != nil:
	case a.over(ctx):
		t.notify(permit) // The ticket passes it on.
	case a.offers >= maxPermitTries:
		a.locker.await(ctx, nil, time.After(a.retryDelay()))
	}
}

// takeTurn joins the queue, looks for permits if that is the caller's job, and pauses. It reports
// whether attempts are left.
func (a *applicant) takeTurn(ctx context.Context, t *ticket) bool {
	c := a.wish.config
	pause := a.retryDelay()
	before, queued := t.join(ctx, a.locker.now()-a.wish.asked)
	if queued {
		a.noteTaken()
		pause = max(pause, DefaultMinRetryDelay) << min(a.rounds, 16)
		pause = min(pause+time.Duration(before)*DefaultMinRetryDelay, maxPermitPause-rand.N(time.Second))
	} else {
		before = rand.N(a.addWaiting(0)) // The callers of a process share the polling.
	}
	var found survey
	if a.mustLook(t, before, queued) {
		found = a.look(ctx)
	}
	switch a.sawFree = found.free != nil; {
	case found.taken:
		pause = min(pause, found.expiry)
	case a.sawFree && queued && t.offer(ctx, found.free):
		pause = min(pause, 2*a.patience(t.node)) // The woken waiters may never come.
	default:
		a.tryAny(ctx, found.free)
	}
	if a.over(ctx) || a.lacksQuorum() || len(t.offered) > 0 {
		return true
	}
	if c.MaxAttempts > 0 && a.rounds+1 >= c.MaxAttempts {
		return false
	}
	pause += time.Millisecond // Redis counts in milliseconds.
	began := a.locker.now()
	if before == 0 && a.rounds > 0 {
		a.awaitAsLock(ctx, t, pause)
	} else {
		a.locker.await(ctx, t.news, time.After(pause))
	}
	if a.locker.now()-began >= pause/2 {
		a.rounds++ // A pause that news has cut short does not count.
	}
	return true
}

// mustLook reports whether a caller with so many waiters before it surveys the permits.
func (a *applicant) mustLook(t *ticket, before int, queued bool) bool {
	switch {
	case before == 0, a.failing.Load():
		return true
	case queued && a.rounds == 0:
		return false
	case queued && t.stalled && (a.sawFree || a.claimCheck()):
		return true
	}
	return rand.N(before+1) == 0
}

// awaitAsLock spends a pause in the queue of one permit. News for the ticket ends it.
func (a *applicant) awaitAsLock(ctx context.Context, t *ticket, pause time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() {
		defer cancel()
		a.locker.await(ctx, t.news, time.After(pause))
	})
	permit, calm := 1+rand.N(min(a.size, oldPermits)), *a.wish.config
	calm.MinDelay, calm.MaxDelay, calm.MaxAttempts = maxPermitPause, maxPermitPause, 0 // Surveys do the polling.
	one := a.target(permit)
	one.config = &calm
	k, err := a.locker.retry(ctx, one)
	var failed *QuorumError
	if err == nil {
		a.lock, a.permit = k, permit
		a.setUsed(permit, true)
		cancel()
	} else if errors.As(err, &failed) && failed.Outcome != nil && failed.Nodes != nil {
		a.last, a.tried[permit] = failed, err
	}
}

// retryInOutage pauses and makes another attempt, or reports that the caller gives up.
func (a *applicant) retryInOutage(ctx context.Context) bool {
	l, c := a.locker, a.wish.config
	a.rounds++
	a.outage = cmp.Or(a.outage, l.now(), 1)
	switch left := c.OutageTolerance - max(l.now()-a.outage, 0); {
	case a.last.fatal: // The failure may be about one key, which holds other data.
		a.tryAny(ctx, a.look(ctx).free)
		return !a.lacksQuorum()
	case c.MaxAttempts > 0 && a.rounds >= c.MaxAttempts:
		return false
	case a.last.paused():
		a.outage = 0
		l.awaitPause(ctx, a.wish, a.last)
	case left <= 0:
		return false
	default:
		least, most := min(c.MinDelay, DefaultMinRetryDelay), min(c.MaxDelay, DefaultMaxRetryDelay)
		l.await(ctx, nil, time.After(min(left, least+rand.N(most-least+1))))
		l.awaitRetry(ctx)
	}
	a.try(ctx, a.guess())
	return true
}
