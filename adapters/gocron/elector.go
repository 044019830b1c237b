package redlockgocron

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/redquorum/go-redlock/redlock"
)

// Elector is a [gocron.Elector]: the replica that holds one lock is the leader, and runs all jobs.
// It is safe for concurrent use.
//
// After a leader has crashed, nobody leads until its lock has expired ([redlock.WithTTL]). The
// other replicas cannot tell that from a living leader, so runs in that time are skipped silently.
type Elector struct {
	settings settings
	name     string
	stop     context.CancelFunc
	stopped  chan struct{} // It is closed when the campaign has ended.
	decided  chan struct{} // It is closed when the first election is over.

	mu      sync.Mutex    // It guards what follows, and the closing of decided.
	term    *redlock.Lock // It is nil unless this replica leads.
	refusal error         // It says why term is nil.
	lastRun time.Time     // It is when IsLeader last let a job run.
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector returns an Elector for gocron.WithDistributedElector, which competes for the lock on
// name in the background until [Elector.Close]. Start the scheduler right away: a leader whose
// scheduler is stopped keeps all replicas from running jobs.
//
// A leader that steps down keeps the lock until minHold after the start of its last run, so that a
// successor whose clock is behind does not repeat that run. Runs that are due meanwhile are
// skipped, so keep it short: twice the largest difference between the clocks, and at least 500 ms.
//
// NewElector returns [redlock.ErrConfig] if an argument makes no sense.
func NewElector(locker *redlock.Locker, name string, minHold time.Duration, opts ...Option) (*Elector, error) {
	s, err := newSettings(locker, name, minHold, opts)
	if err != nil {
		return nil, err
	}
	// An election must end during a guard's pause, so that IsLeader can report the pause.
	s.lockOptions = append(s.lockOptions, redlock.WithWaitForGuard(false))
	ctx, stop := context.WithCancel(context.Background())
	e := &Elector{settings: s, name: name, stop: stop, stopped: make(chan struct{}), decided: make(chan struct{})}
	go e.campaign(ctx)
	return e, nil
}

// IsLeader returns nil if this replica leads, [redlock.ErrTaken] if another does, and
// [redlock.ErrClosed] after Close. Any other error says why no leader is known.
//
// It sends nothing, and waits only for the first election, so that a job that starts with the
// scheduler is not skipped on all replicas.
func (e *Elector) IsLeader(ctx context.Context) error {
	select {
	case <-e.decided:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := e.admit()
	if err != nil && !errors.Is(err, redlock.ErrTaken) {
		e.settings.logger.ErrorContext(ctx, "job skipped: no leader is known", "name", e.name, "reason", err)
	}
	return err
}

// Close steps down, which can take as long as the minimum hold. Call it after the scheduler's
// Shutdown, so that no job is still running, and before closing the redlock.Locker. It is
// idempotent, and always returns nil.
func (e *Elector) Close() error {
	e.stop()
	<-e.stopped
	return nil
}

// campaign holds one election after another. Unlike leader.Run, it learns how each has ended, which
// tells a follower from a replica that cannot reach the nodes.
func (e *Elector) campaign(ctx context.Context) {
	defer close(e.stopped)
	defer e.set(nil, redlock.ErrClosed)
	s := &e.settings
	for {
		err := s.locker.Do(ctx, e.name, e.lead, s.lockOptions...)
		// A term ends without an error only if the Elector or the redlock.Locker is shutting down.
		if err == nil || ctx.Err() != nil || errors.Is(err, redlock.ErrClosed) {
			return
		}
		e.set(nil, err)
		select {
		case <-time.After(s.wait()):
		case <-ctx.Done():
			return
		}
	}
}

// lead lasts for one term.
func (e *Elector) lead(ctx context.Context, term *redlock.Lock) error {
	e.set(term, nil)
	<-ctx.Done()
	if err := term.Err(); err != nil {
		e.settings.logger.Error("leadership lost: running jobs go on, and another replica may start them too", "name", e.name, "reason", err)
		return nil // Do reports the loss.
	}
	// The hold of the lock counts from the election, but this hold must count from the last run.
	lastRun := e.set(nil, redlock.ErrClosed)
	select {
	case <-time.After(time.Until(lastRun.Add(e.settings.minHold))):
	case <-term.Done():
	}
	return nil
}

// set changes what IsLeader answers, and returns when it last let a job run.
func (e *Elector) set(term *redlock.Lock, refusal error) (lastRun time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.term == nil && e.refusal == nil {
		close(e.decided)
	}
	e.term, e.refusal = term, refusal
	return e.lastRun
}

// admit returns nil if a job may start now.
func (e *Elector) admit() error {
	e.mu.Lock()
	term, refusal := e.term, e.refusal
	if term != nil {
		e.lastRun = time.Now()
	}
	e.mu.Unlock()
	if term == nil {
		return refusal
	}
	// The lock checks its deadline, which the campaign may not have noticed yet in a process that
	// was paused. This can call an observer, so the mutex must be free.
	return term.Err()
}
