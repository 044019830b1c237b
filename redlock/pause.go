package redlock

import (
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
const pauseRetry = time.Second

// awaitPause waits until the next attempt is due after one that has met a pause.
func (l *Locker) awaitPause(ctx context.Context, failed *QuorumError) {
	l.await(ctx, nil, time.After(min(failed.Pause, pauseRetry)))
	l.awaitRetry(ctx)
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
		l.await(ctx, nil, time.After(failed.pauseEnd-l.now()))
		if ctx.Err() != nil || l.isClosed() {
			return nil, l.interrupted(ctx, t, failed)
		}
	}
}
