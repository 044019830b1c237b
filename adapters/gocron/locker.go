package redlockgocron

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/redlock"
)

// Locker is a [gocron.Locker]: it takes a lock for each run of a job, and renews it until the run
// is over. It is safe for concurrent use.
type Locker struct {
	settings settings
	recent   sync.Map // The keys are the jobs that were due within the last minimum hold.
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker returns a Locker for gocron.WithDistributedLocker or gocron.WithDistributedJobLocker.
// One instance runs the job, and the others skip it until minHold after its start. Instances retry for
// half of minHold, and two seconds at most, so the job also stays locked for that long after its end.
// minHold must be at least 500 ms. The package comment says how to choose it.
//
// NewLocker does not connect. It returns [redlock.ErrConfig] if an argument makes no sense.
func NewLocker(locker *redlock.Locker, minHold time.Duration, opts ...Option) (*Locker, error) {
	s, err := newSettings(locker, "job", minHold, opts)
	if err != nil {
		return nil, err
	}
	return &Locker{settings: s}, nil
}

// Lock acquires the lock of a job. It returns [redlock.ErrTaken] if another instance has it, and
// otherwise the errors of [redlock.Locker.Acquire]. ctx bounds only the wait: a job that outlives
// the shutdown of its scheduler keeps its lock.
func (l *Locker) Lock(ctx context.Context, job string) (gocron.Lock, error) {
	job = strings.Clone(job) // It is remembered for the minimum hold.
	s := &l.settings
	l.warnIfDueTooSoon(ctx, job)

	lock, err := s.locker.Acquire(ctx, job, append(s.jobOptions(), config.Scheduled())...)
	if err != nil {
		// gocron cancels ctx when it shuts down or removes the job, which is no failure.
		if !errors.Is(err, redlock.ErrTaken) && ctx.Err() == nil {
			s.logger.ErrorContext(ctx, "job skipped: cannot acquire its lock", "job", secret.Shown(job), "reason", err)
		}
		return nil, err
	}
	return &jobLock{lock, s.logger}, nil
}

// warnIfDueTooSoon reports a job that its own minimum hold keeps from running. The error of such a
// run is ErrTaken, so nothing else tells it from a run on another instance.
func (l *Locker) warnIfDueTooSoon(ctx context.Context, job string) {
	s := &l.settings
	if _, again := l.recent.LoadOrStore(job, struct{}{}); again {
		s.logger.WarnContext(ctx, "job is due again within the minimum hold and may be skipped: shorten the hold, or give each job its own name",
			"job", secret.Shown(job), "min_hold", s.minHold)
		return
	}
	time.AfterFunc(s.minHold, func() { l.recent.Delete(job) })
}

// jobLock is the lock of one run.
//
// An instance that cannot tell who has the lock retries for two seconds, or half the minimum hold
// if that is shorter. A run that outlasts the minimum hold keeps its lock for up to that long after
// it has finished, or such an instance could repeat the job.
type jobLock struct {
	lock   *redlock.Lock
	logger *slog.Logger
}

// Unlock releases the lock, and logs a failure because gocron discards it.
func (j *jobLock) Unlock(ctx context.Context) error {
	// At shutdown, gocron may pass a cancelled context. The release must be confirmed before the
	// process exits, and the node timeout bounds it.
	err := j.lock.Release(context.WithoutCancel(ctx))
	switch {
	case errors.Is(err, redlock.ErrLost), errors.Is(err, redlock.ErrClosed):
		j.logger.ErrorContext(ctx, "job outlived its lock: another replica may have run it too", "job", j.lock.Name(), "reason", err)
	case err != nil:
		j.logger.WarnContext(ctx, "release of the job's lock is unconfirmed: it may expire before the minimum hold ends",
			"job", j.lock.Name(), "reason", err)
	}
	return err
}
