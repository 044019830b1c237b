package redlock

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/pool"
)

// describePause sets e.Pause if the end of the failover guard's pause would end the outage.
func (e *QuorumError) describePause(now time.Duration) {
	var pauses []time.Duration
	for _, n := range e.Nodes {
		if paused := (*pool.PausedError)(nil); errors.As(n.Err, &paused) {
			pauses = append(pauses, paused.Left)
		}
	}
	slices.Sort(pauses)
	if lacking := e.Failed - (len(e.Nodes) - e.Quorum); lacking > 0 && lacking <= len(pauses) {
		e.Pause = pauses[lacking-1]
		e.pauseEnd = now + e.Pause
	}
}

// pauseRetry is how often a waiter retries during a pause. Failed nodes may return before it ends.
// A rival may then run the job, and its minimum hold must not fit between two attempts.
func (t *target) pauseRetry() time.Duration {
	if t.config.MinHold == 0 {
		return time.Second
	}
	return min(time.Second, max(t.config.MinHold/2, DefaultMinRetryDelay))
}

// paused reports whether the nodes are healthy, and only ask the caller to wait: for the failover
// guard, or until a slot has moved. That is no outage.
func (e *QuorumError) paused() bool { return e.Pause > 0 || e.slotMoves }

// awaitPause waits until the next attempt is due after one that has met a pause. Nothing tells how
// long a slot will take to move.
func (l *Locker) awaitPause(ctx context.Context, t *target, failed *QuorumError) {
	l.await(ctx, nil, time.After(min(cmp.Or(failed.Pause, DefaultMinRetryDelay), t.pauseRetry())))
	l.awaitRetry(ctx)
}

// note records what the head has met, for the callers behind it.
func (l *localQueue) note(last *QuorumError, now time.Duration) {
	if last.is(ErrTaken) {
		l.takenAt.Store(int64(max(now, 1)))
	}
	l.last.Store(last)
}

// learnFrom notes whether the lock was taken during the call. Only the head of a local queue sees that itself.
func (t *target) learnFrom(l *localQueue) {
	t.sawTaken = t.sawTaken || time.Duration(l.takenAt.Load()) >= max(t.asked, 1)
}

// watchPause makes attempts until end, or until the lock is taken. It returns the lock, or
// [ErrTaken], or neither.
func (l *Locker) watchPause(ctx context.Context, t *target, end time.Duration) (*Lock, error) {
	for {
		l.await(ctx, nil, time.After(min(end-l.now(), t.pauseRetry())))
		if l.now() >= end || ctx.Err() != nil || l.isClosed() {
			return nil, nil //nolint:nilerr // the caller reports the interruption
		}
		if k, err := l.attemptOnce(ctx, t); err == nil || errors.Is(err, ErrTaken) {
			return k, err
		}
	}
}

// acquireAfterPauses implements [WithWaitForGuard]: a wait that a pause has used up starts again
// when the pause is over. A caller that has seen the lock taken does not wait again, because that
// holder has run the job.
func (l *Locker) acquireAfterPauses(ctx context.Context, t *target) (*Lock, error) {
	for {
		k, err := l.acquireWithinMaxWait(ctx, t)
		var failed *QuorumError
		if !errors.As(err, &failed) || failed.Pause == 0 || t.sawTaken || ctx.Err() != nil {
			return k, err
		}
		if k, err := l.watchPause(ctx, t, failed.pauseEnd); k != nil || err != nil {
			return k, err
		}
		if ctx.Err() != nil || l.isClosed() {
			return nil, l.interrupted(ctx, t, failed)
		}
	}
}
