package redlockgocron

import (
	"cmp"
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
// The other replicas are followers. They wait in the lock's queue, so one of them takes over a few
// round trips after the leader has released the lock. A job that is due in that moment is skipped,
// and the new leader logs a warning.
//
// After a leader has crashed, nobody leads until its lock has expired ([redlock.WithTTL]). The
// followers cannot tell that from a living leader, so most runs in that time are skipped silently.
type Elector struct {
	settings  settings
	name      string
	stop      context.CancelFunc
	stopped   chan struct{} // It is closed when the campaign has ended.
	decided   chan struct{} // It is closed when the first election is over.
	admitted  chan struct{} // It tells the campaign that IsLeader has let a job run.
	firstEnds time.Time     // It is the deadline of the first election.
	doubtEnds time.Time     // Only the campaign uses it; see mayHaveLeftKeys.

	mu         sync.Mutex    // It guards what follows, and the closing of decided.
	term       *redlock.Lock // It is nil unless this replica leads.
	refusal    error         // It says why term is nil.
	lastRun    time.Time     // It is when IsLeader last let a job run.
	lastSkip   time.Time     // It is when IsLeader last returned ErrTaken, or zero after a win.
	leaderSeen time.Time     // It is when an inspection last showed a leader.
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
// A crash must not end that hold either, and a lock is renewed when two thirds of its TTL are left.
// So a TTL below 1.5 times minHold is raised to that. If a guard is too short for such a TTL, it is
// raised only to minHold, and the lock is also renewed just after each run has started.
//
// NewElector returns [redlock.ErrConfig] if an argument makes no sense.
func NewElector(locker *redlock.Locker, name string, minHold time.Duration, opts ...Option) (*Elector, error) {
	s, err := newSettings(locker, name, minHold, opts)
	if err != nil {
		return nil, err
	}
	s.lockOptions = s.leadershipOptions(name)
	ctx, stop := context.WithCancel(context.Background())
	e := &Elector{
		settings: s, name: name, stop: stop, firstEnds: time.Now().Add(s.wait()),
		stopped: make(chan struct{}), decided: make(chan struct{}), admitted: make(chan struct{}, 1),
	}
	go e.campaign(ctx)
	return e, nil
}

// IsLeader returns nil if this replica leads, [redlock.ErrTaken] if another does, and
// [redlock.ErrClosed] after Close. Any other error says why no leader is known.
//
// It sends nothing, and waits only for the first election, so that a job that starts with the
// scheduler is not skipped on all replicas. A follower answers from what it last saw on the nodes,
// which it inspects four times per minimum hold, and at least once a second.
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

// campaign alternates between elections and terms. Unlike leader.Run, it tells a follower from a
// replica that cannot reach the nodes.
func (e *Elector) campaign(ctx context.Context) {
	defer close(e.stopped)
	defer e.set(nil, redlock.ErrClosed)
	s := &e.settings
	for {
		err := s.locker.DoWith(ctx, e.elect, e.lead, s.lockOptions...)
		// A term ends without an error only if the Elector or the redlock.Locker is shutting down.
		if err == nil || isShutdown(ctx, err) {
			return
		}
		e.set(nil, err)
	}
}

// lead lasts for one term, and for the minimum hold after its last run.
func (e *Elector) lead(ctx context.Context, term *redlock.Lock) error {
	s := &e.settings
	e.set(term, nil)
	e.warnOfSkippedRun()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-e.admitted:
			if term.Validity() < s.minHold {
				_ = term.Renew(ctx) // The automatic renewal retries, and a loss ends ctx.
			}
		}
	}
	loss := term.Err()
	lastRun := e.set(nil, cmp.Or(loss, redlock.ErrClosed))
	if loss != nil {
		s.logger.Error("leadership lost: running jobs go on, and another replica may start them too", "name", e.name, "reason", loss)
	}
	// WithMinHold would count from the election. The keys of a lock that has ended, as after
	// WithMaxHold, may still keep others out, so their release waits for the hold as well.
	time.Sleep(time.Until(lastRun.Add(s.minHold)))
	return nil // DoWith reports a loss.
}

// warnOfSkippedRun logs if this replica, which has just won, left a job to a leader that was gone.
//
// A leader that had run the job would have kept the lock for the minimum hold, and the clocks differ
// by half of that at most. So this replica would have seen the lock again, and not won so soon.
func (e *Elector) warnOfSkippedRun() {
	e.mu.Lock()
	skipped, seen := e.lastSkip, e.leaderSeen
	e.lastSkip = time.Time{}
	e.mu.Unlock()
	if skipped.After(seen) || time.Since(skipped) < e.settings.minHold/2 {
		e.settings.logger.Warn("job probably skipped on all replicas: it was due while the leader changed", "name", e.name, "due", skipped)
	}
}

// isDecided reports whether the first election is over.
func (e *Elector) isDecided() bool {
	select {
	case <-e.decided:
		return true
	default:
		return false
	}
}

// setFollower makes IsLeader answer that another replica leads, as the nodes showed at seen.
func (e *Elector) setFollower(seen time.Time) {
	e.mu.Lock()
	e.leaderSeen = seen
	e.mu.Unlock()
	e.set(nil, redlock.ErrTaken)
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
	} else if errors.Is(refusal, redlock.ErrTaken) {
		e.lastSkip = time.Now()
	}
	e.mu.Unlock()
	if term == nil {
		return refusal
	}
	select {
	case e.admitted <- struct{}{}:
	default: // An earlier signal is pending, and covers this run too.
	}
	// The lock checks its deadline, which the campaign may not have noticed yet in a process that
	// was paused. This can call an observer, so the mutex must be free.
	return term.Err()
}
