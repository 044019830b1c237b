package redlockgocron

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/redquorum/go-redlock/adapters/internal/compat"
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
)

// Elector is a [gocron.Elector]: the instance that holds one lock is the leader, and runs all jobs.
// It is safe for concurrent use.
//
// The other instances are followers. They wait in the lock's queue, so one of them takes over a few
// round trips after the leader has released the lock.
//
// After a leader has crashed, nobody leads until its lock has expired. That takes its TTL
// ([redlock.WithTTL]), up to two seconds more, and another four under the failover guard, or more with
// [redlock.WithFailoverDelay]. The other instances cannot tell that from a living leader, so runs in that
// time are skipped. The next leader logs a warning if a job was due then. It does not know the moment of the
// crash, so it may also warn of a job that ran shortly before.
type Elector struct {
	settings settings
	name     string
	stop     context.CancelFunc
	stopped  chan struct{} // It is closed when the campaign has ended.
	decided  chan struct{} // It is closed when the first election is over.
	admitted chan struct{} // It tells the campaign that IsLeader has let a job run.

	previous predecessor // Only the campaign uses it.

	mu        sync.Mutex    // It guards what follows, and the closing of decided.
	term      *redlock.Lock // It is nil unless this instance leads.
	whyNoTerm error         // It says why term is nil.
	lastRun   time.Time     // It is when IsLeader last let a job run.
	lastSkip  time.Time     // It is when the last job was due that IsLeader left to another leader.
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector returns an Elector for gocron.WithDistributedElector, which competes for the lock on
// name in the background until [Elector.Close]. Start the scheduler right away: a leader whose
// scheduler is stopped keeps all instances from running jobs.
//
// A leader that steps down keeps the lock until minHold after the start of its last run, so that a
// successor whose clock is behind does not repeat that run. Runs that are due meanwhile are
// skipped, so keep it short: twice the largest difference between the clocks, and at least 500 ms.
// The successor logs such a run, unless it was due within a moment of the last one.
//
// If its lock would not last for that long after a crash, the leader renews it as a run starts. A
// crash before that renewal has arrived can cut the hold to two thirds.
//
// NewElector returns [redlock.ErrConfig] if an argument makes no sense.
func NewElector(locker *redlock.Locker, name string, minHold time.Duration, opts ...Option) (*Elector, error) {
	name = strings.Clone(name)
	s, err := newSettings(locker, name, minHold, append(slices.Clip(opts), WithLockOptions(redlock.WithLongWindow(false))))
	if err != nil {
		return nil, err
	}

	// A leader's TTL is at least the minimum hold, so an explicit guard must cover that.
	if err := compat.CheckMinHold(locker, minHold); err != nil {
		return nil, fmt.Errorf("redlockgocron: minimum hold of %v: %w", minHold, err)
	}

	// An election must end during a guard's pause, so that IsLeader can report the pause.
	s.lockOptions = append(s.lockOptions, redlock.WithWaitForGuard(false), compat.WithLeastTTL(minHold), redlock.WithOutageTolerance(s.wait()))

	ctx, stop := context.WithCancel(context.Background())
	e := &Elector{
		settings: s, name: name, stop: stop,
		stopped: make(chan struct{}), decided: make(chan struct{}), admitted: make(chan struct{}, 1),
	}
	go e.campaign(ctx)
	return e, nil
}

// IsLeader returns nil if this instance leads, [redlock.ErrTaken] if another does, and
// [redlock.ErrClosed] after Close. Any other error says why no leader is known.
//
// It sends nothing, and waits only for the first election, so that a job that starts with the
// scheduler is not skipped on all instances.
func (e *Elector) IsLeader(ctx context.Context) error {
	due := time.Now()
	select {
	case <-e.decided:
	case <-ctx.Done():
		return ctx.Err()
	}

	err := e.admit(due)
	if err != nil && !errors.Is(err, redlock.ErrTaken) {
		e.settings.logger.ErrorContext(ctx, "job skipped: no leader is known", "name", e.name, "reason", err)
	}
	return err
}

// Close steps down, which can take as long as the minimum hold. Call it after the scheduler's
// Shutdown, so that no job is still running, and before closing the redlock.Locker. While Shutdown
// waits for a job, this instance still leads, so jobs that are due run nowhere. Close is
// idempotent, and always returns nil.
func (e *Elector) Close() error {
	e.stop()
	<-e.stopped
	return nil
}

// campaign holds one election after another. Unlike leader.Run, it learns how each has ended, which
// tells a follower from an instance that cannot reach the nodes.
func (e *Elector) campaign(ctx context.Context) {
	defer close(e.stopped)
	defer e.set(nil, redlock.ErrClosed)

	s := &e.settings
	for {
		err := s.locker.DoWith(ctx, e.elect, e.lead)
		// A term ends without an error only if the Elector or the redlock.Locker is shutting down.
		if err == nil || ctx.Err() != nil || errors.Is(err, redlock.ErrClosed) {
			return
		}

		e.set(nil, err)
		select {
		case <-time.After(s.wait() / 2):
		case <-ctx.Done():
			return
		}
	}
}

// elect returns the lock, or why no leader is known. A waiter in the queue cannot tell a leader from
// split votes or an outage, and the caller of a job is not woken. So it is each of them in turn.
func (e *Elector) elect(ctx context.Context, _ ...redlock.LockOption) (*redlock.Lock, error) {
	s := &e.settings
	for {
		asked := time.Now()
		term, err := s.locker.Acquire(ctx, e.name, s.jobOptions()...)
		if !errors.Is(err, redlock.ErrTaken) {
			return term, err
		}
		if taken, ok := errors.AsType[*redlock.QuorumError](err); ok {
			e.previous.saw(asked, taken.TTL, s.keySpread())
		}

		e.set(nil, err)
		if term, err = s.locker.Acquire(ctx, e.name, s.lockOptions...); err == nil {
			return term, nil
		}
	}
}

// lead lasts for one term, and for the minimum hold after its last run.
func (e *Elector) lead(ctx context.Context, term *redlock.Lock) error {
	s := &e.settings
	e.set(term, nil)
	e.warnOfSkippedRun()
	e.previous = predecessor{}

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

	// The keys of a lock that has ended, as after WithMaxHold, may still keep others out.
	time.Sleep(time.Until(lastRun.Add(s.minHold)))
	// The release of a job's lock would leave the keys for as long as other instances retry.
	_ = term.Release(context.WithoutCancel(ctx)) // DoWith reports the outcome.
	node.SetOf(s.locker).Locks.Discard(e.name, term.Token(), s.minHold, config.Compat{})
	return nil
}

// warnOfSkippedRun logs if this instance, which has just won, may have left a job to a leader that was
// gone. A leader that had run the job would have kept the lock for the minimum hold after it. So a shorter
// time since the job was due means that nobody has run it, or that our clock is behind by the difference.
// A leader that has crashed keeps the lock for longer than that, without running anything.
func (e *Elector) warnOfSkippedRun() {
	const schedulerJitter = 20 * time.Millisecond // between instances whose clocks agree
	e.mu.Lock()
	skipped := e.lastSkip
	e.mu.Unlock()

	s := &e.settings
	switch early := s.minHold - time.Since(skipped); {
	case e.previous.mayHaveMissed(skipped, s.keySpread()):
		s.logger.Warn("job probably skipped on all replicas: the last leader has crashed or was cut off, and its lock had to expire",
			"name", e.name, "due", skipped)
	case early > s.minHold/2: // The clocks differ by no more than that.
		s.logger.Warn("job probably skipped on all replicas: it was due while the leader changed", "name", e.name, "due", skipped)
	case early > schedulerJitter:
		s.logger.Warn("job skipped on all replicas, unless this clock is behind the last leader's: it was due while the leader changed",
			"name", e.name, "due", skipped, "unless_behind_by", early)
	}
}

// set changes what IsLeader answers, and returns when it last let a job run.
func (e *Elector) set(term *redlock.Lock, whyNoTerm error) (lastRun time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.term == nil && e.whyNoTerm == nil {
		close(e.decided)
	}
	e.term, e.whyNoTerm = term, whyNoTerm
	return e.lastRun
}

// admit returns nil if a job that was due at that time may start now.
func (e *Elector) admit(due time.Time) error {
	e.mu.Lock()
	term, whyNoTerm := e.term, e.whyNoTerm
	if term != nil {
		e.lastRun = time.Now()
	} else if errors.Is(whyNoTerm, redlock.ErrTaken) {
		e.lastSkip = due
	}
	e.mu.Unlock()

	if term == nil {
		return whyNoTerm
	}

	select {
	case e.admitted <- struct{}{}:
	default: // An earlier signal is pending, and covers this run too.
	}

	// The lock checks its deadline, which the campaign may not have noticed yet in a process that
	// was paused. This can call an observer, so the mutex must be free.
	return term.Err()
}
