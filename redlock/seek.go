package redlock

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/job"
)

// This file is the path of Acquire, for locks, readers and permits alike. It has the maximum wait,
// the tolerance of outages, the pauses of the guards and the limit on concurrent attempts.

// maxCompeting bounds the attempts in flight of callers who wait. It is far more than the nodes need
// to be busy. If a process that waits for many thousand locks asked for all of them at once, the
// replies would come too late.
const maxCompeting = 128

// A seeker knows what to try, and where to queue. A [contender] seeks a lock, as a writer or a
// reader, and an [applicant] any permit of a semaphore.
type seeker interface {
	// selfWait returns a miss if the caller would wait for itself.
	selfWait(context.Context) *miss
	// begin lets others pass that are known to come first.
	begin(context.Context)
	// try makes an attempt. It returns a lock or a miss.
	try(context.Context) (*Lock, *miss)
	// isLast reports whether the caller gives up after the attempt with this number.
	isLast(attempt int, m *miss) bool
	// awaitTurn returns when the next attempt is due, after one that has met other holders.
	awaitTurn(context.Context, *miss)
	// leave ends a wait. The lock is nil unless the caller has won.
	leave(*Lock)
}

// search is one call that seeks a lock. A seeker embeds it.
type search struct {
	*target
	locker *Locker
	seeker seeker

	single bool  // the caller makes one attempt, and joins no queue
	last   *miss // why it does not have the lock, or nil if that is not known yet

	// line is the local queue whose head the caller is, or else alone.
	line   *localQueue
	isHead bool
	alone  localQueue

	// sawTaken says that a rival has had the lock during the call. It stays false for permits.
	sawTaken bool
	watch    job.Watch // zero until a look during a pause has found the name free
}

// seek gets the lock, waiting as the options say.
func (s *search) seek(ctx context.Context) (*Lock, *miss) {
	for {
		k, m := s.unlessRepeat(s.wait(ctx))
		// With WithWaitForGuard, a wait that a pause has used up starts again after it. A caller
		// that has seen the lock taken does not wait again, because that holder has run the job.
		if k != nil || !s.config.WaitForGuard || m.Pause == 0 || s.sawTaken || ctx.Err() != nil {
			return k, m
		}
		if k, m := s.watchPause(ctx, m); k != nil || m != nil {
			return s.unlessRepeat(k, m)
		}
	}
}

// wait makes attempts until one succeeds or there is a reason to stop.
func (s *search) wait(ctx context.Context) (won *Lock, _ *miss) {
	if s.config.MaxWait == 0 {
		return s.tryOnce(ctx)
	}
	if m := s.seeker.selfWait(ctx); m != nil {
		return nil, m
	}
	try := s.seeker.try
	if caller := ctx; s.config.Compat.FinishAttempts {
		try = func(context.Context) (*Lock, *miss) { return s.seeker.try(caller) }
	}
	if s.config.MaxWait < config.Unlimited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.config.MaxWait)
		defer cancel()
	}
	s.single, s.last, s.alone, s.line = false, nil, localQueue{}, &s.alone
	defer func() { s.seeker.leave(won) }()
	s.seeker.begin(ctx)
	for attempt := 1; ; attempt++ {
		k, m := s.compete(ctx, try)
		switch {
		case k != nil:
			s.locker.pacer.reachedQuorum()
			s.line.noteWin()
			return k, nil
		case m == nil, m.Ended != nil:
			return nil, s.gaveUp(ctx, m)
		case m.abort != nil:
			return nil, m
		}
		s.last = m
		// An attempt that has waited beyond its timeout has spent that much of the tolerance.
		s.line.noteAttempt(m, s.locker.now()-max(m.took-s.locker.config.Node.Timeout, 0))
		switch {
		case m.fatal, m.isOutage() && s.tolerance() <= 0, s.seeker.isLast(attempt, m):
			return nil, m
		case m.is(ErrTaken):
			s.locker.pacer.reachedQuorum()
			s.seeker.awaitTurn(ctx, m)
		case m.paused():
			s.awaitPause(ctx, m)
		default:
			s.awaitNodes(ctx)
		}
	}
}

// compete makes an attempt when there is room for one. It returns nothing if the wait is over first.
func (s *search) compete(ctx context.Context, try func(context.Context) (*Lock, *miss)) (*Lock, *miss) {
	l := s.locker
	if s.isOver(ctx) {
		return nil, nil
	}
	s.line.asking.CompareAndSwap(0, int64(max(l.now(), 1)))
	if s.tolerates = s.config.OutageTolerance; s.last != nil && s.last.isOutage() {
		s.tolerates = s.tolerance()
	}
	return l.whenAdmitted(ctx, try)
}

// whenAdmitted makes an attempt when fewer than maxCompeting are in flight. It returns nothing if ctx
// ends or the Locker is closed first.
func (l *Locker) whenAdmitted(ctx context.Context, try func(context.Context) (*Lock, *miss)) (*Lock, *miss) {
	select {
	case l.competing <- struct{}{}:
		defer func() { <-l.competing }() // An adapter's function may panic.
		return try(ctx)
	case <-ctx.Done():
	case <-l.ops.Closing.Done():
	}
	return nil, nil
}

// tryOnce makes a single attempt.
func (s *search) tryOnce(ctx context.Context) (*Lock, *miss) {
	s.single, s.tolerates = true, 0
	if s.seeker.begin(ctx); s.isOver(ctx) {
		return nil, s.interrupted(ctx, nil)
	}
	k, m := s.seeker.try(ctx)
	if m != nil && m.Ended != nil && !m.quorumReplied() && s.locker.hangs(ctx, s.keys[0], m.took) {
		return nil, m.asOutage()
	}
	return k, m
}

// queueUp waits in a local queue, and reports whether the caller has become its head. Otherwise the
// caller goes on alone, and takes along what the head has met.
func (s *search) queueUp(ctx context.Context, key localKey) bool {
	line, isHead := s.locker.localQueues.join(ctx, key, s.locker.ops.Closing.Done())
	if isHead {
		s.line, s.isHead = line, true
	} else {
		s.alone.learnFrom(line)
	}
	return isHead
}

// stepAside lets the next caller in the local queue be its head, if this one is.
func (s *search) stepAside(key localKey) {
	if s.isHead {
		s.alone.learnFrom(s.line)
		s.locker.localQueues.leave(key, s.line)
		s.line, s.isHead = &s.alone, false
	}
}

// awaitNodes waits until the caller may retry during an outage, or its tolerance is over.
func (s *search) awaitNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.tolerance())
	defer cancel()
	shortest, longest := outageRetryDelay(s.config)
	s.locker.await(ctx, nil, time.After(shortest+rand.N(longest-shortest+1)))
	s.locker.awaitRetry(ctx)
}

// outageRetryDelay returns the range of the delay between attempts during an outage. Nodes can be
// back at any time, so a retry delay above the default does not count: it is about holders.
func outageRetryDelay(c *config.Lock) (shortest, longest time.Duration) {
	return min(c.MinDelay, DefaultMinRetryDelay), min(c.MaxDelay, DefaultMaxRetryDelay)
}

// tolerance returns for how much longer the caller puts up with an outage. One that callers ahead of
// it have met counts from when it came, or they would spend their tolerance one after another.
func (s *search) tolerance() time.Duration {
	return s.config.OutageTolerance - (s.locker.now() - max(s.line.outage, s.asked))
}

// awaitPause waits until the next attempt is due after one that has met a pause. Nothing tells how
// long a slot will take to move.
func (s *search) awaitPause(ctx context.Context, m *miss) {
	s.locker.await(ctx, nil, time.After(min(cmp.Or(m.Pause, DefaultMinRetryDelay), s.pauseRetry())))
	s.locker.awaitRetry(ctx)
}

// pauseRetry is how often a waiter retries during a pause. Failed nodes may return before it ends.
func (s *search) pauseRetry() time.Duration {
	if terms := s.config.Job(); terms.Window > 0 {
		return terms.PauseRetry()
	}
	return time.Second
}

// watchPause makes single attempts during the pause that a miss has met. It returns nothing if the
// caller should begin to wait again.
func (s *search) watchPause(ctx context.Context, pause *miss) (*Lock, *miss) {
	for l, last := s.locker, pause; ; {
		l.await(ctx, nil, time.After(min(pause.pauseEnd-l.now(), s.pauseRetry())))
		switch {
		case s.isOver(ctx):
			return nil, s.interrupted(ctx, pause)
		case s.watchesForRuns() && l.now() > s.watch.Until:
			return nil, last.undecided(unseenRun)
		case l.now() >= pause.pauseEnd:
			return nil, nil
		}
		var k *Lock
		if k, last = s.tryOnce(ctx); k != nil || s.sawTaken || last.abort != nil {
			return k, last
		}
	}
}

// watchesForRuns reports whether the options are those of a job that is scheduled without DoOnce.
// A rival's pause may be shorter, and its whole minimum hold must not pass unseen during ours.
func (s *search) watchesForRuns() bool { return s.config.WaitForGuard && s.config.Job().Window > 0 }

// lookForRun looks at the nodes during a pause.
func (s *search) lookForRun(ctx context.Context) *sighting {
	seen, window := s.locker.look(ctx, s.keys[0], nil), s.config.Job().Window
	switch now := s.locker.now(); {
	case !seen.IsFree(nil):
	case s.watch.Until == 0 && now-s.asked < s.config.MinHold:
		s.watch.Until = seen.Began + window
	default:
		s.watch.SawFree(seen.Began, now, window)
	}
	return seen
}

// unlessRepeat passes on the outcome of a wait, but gives up a lock that was won so long after the
// last look that a minimum hold may lie between.
func (s *search) unlessRepeat(k *Lock, m *miss) (*Lock, *miss) {
	if k == nil || s.watch.Until == 0 || s.locker.now()-s.watch.Until <= s.config.MaxWait {
		return k, m
	}
	k.discard()
	return nil, s.locker.nothingSent("acquire", s.names).undecided(unseenRun)
}

// gaveUp returns the miss of a caller whose wait has ended. cut is its own attempt, if that was cut
// short. The last complete attempt in its line knows more, unless the nodes have hung since.
func (s *search) gaveUp(ctx context.Context, cut *miss) *miss {
	l := s.locker
	if cut != nil && cut.quorumReplied() {
		s.line.asking.Store(0)
	}
	last := s.line.last.Load()
	if (last == nil || last.is(ErrTaken)) && l.hangs(ctx, s.keys[0], s.line.silence(l.now())) {
		last = cmp.Or(cut, l.nothingSent("acquire", s.names)).asOutage()
	}
	return s.interrupted(ctx, cmp.Or(last, cut))
}

// interrupted returns the miss of a wait that ctx or Close has ended, with what the last attempt met.
func (s *search) interrupted(ctx context.Context, last *miss) *miss {
	return cmp.Or(last, s.locker.nothingSent("acquire", s.names)).interrupted(ctx)
}

func (s *search) isOver(ctx context.Context) bool { return ctx.Err() != nil || s.locker.isClosed() }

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
