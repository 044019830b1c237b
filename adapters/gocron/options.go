package redlockgocron

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/compat"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	// shortestHold leaves a wait in which contenders can retry after split votes.
	shortestHold = 500 * time.Millisecond
	// longestWait is short because gocron schedules a job's next run only after Lock has returned.
	longestWait = 2 * time.Second
)

// Option is what [NewLocker] and [NewElector] take.
type Option func(*settings)

// WithLogger sets the logger for what gocron does not report: runs that were skipped because of a
// failure, and locks that were lost. Default: [slog.Default].
func WithLogger(logger *slog.Logger) Option {
	return func(s *settings) { s.logger = logger }
}

// WithLockOptions adds options for the locks, such as [redlock.WithTTL] or [redlock.WithMaxHold].
// WithMinHold, WithMaxWait, WithMaxAttempts, WithOutageTolerance and WithAutoRenew have no effect,
// because this package sets them. Nor has WithWaitForGuard on an [Elector].
//
// A crash does not end the minimum hold, whatever the TTL. The keys of a [Locker] last for what is
// left of the minimum hold, or for the TTL plus one wait, whichever is longer. An Elector raises a
// short TTL; see [NewElector].
func WithLockOptions(opts ...redlock.LockOption) Option {
	return func(s *settings) { s.lockOptions = append(s.lockOptions, opts...) }
}

// settings are what a Locker and an Elector have in common.
type settings struct {
	locker      *redlock.Locker
	minHold     time.Duration
	logger      *slog.Logger
	lockOptions []redlock.LockOption
	userOptions []redlock.LockOption // They are the arguments of WithLockOptions.
}

// newSettings applies the options, and checks them for a job's lock on name. An Elector accepts the
// same options as a Locker, and then replaces lockOptions; see leadershipOptions.
func newSettings(locker *redlock.Locker, name string, minHold time.Duration, opts []Option) (settings, error) {
	s := settings{locker: locker, minHold: minHold, logger: slog.Default()}
	for i, o := range opts {
		if o == nil {
			return s, configError("option %d is nil", i+1)
		}
		o(&s)
	}
	switch {
	case locker == nil:
		return s, configError("the redlock.Locker is nil")
	case s.logger == nil:
		return s, configError("WithLogger(nil): no logger")
	case minHold < shortestHold:
		return s, configError("minimum hold of %v: want at least %v", minHold, shortestHold)
	}
	s.userOptions = s.lockOptions
	// Several retries must fit into the wait, which can be as short as the default retry delay.
	first, last := compat.Once(minHold - s.wait())
	s.lockOptions = slices.Concat([]redlock.LockOption{first, redlock.WithRetryDelay(s.wait()/40, s.wait()/8)}, s.lockOptions, []redlock.LockOption{
		redlock.WithMinHold(0), redlock.WithMaxWait(s.wait()), redlock.WithMaxAttempts(0), redlock.WithAutoRenew(true), last,
	})

	// With a context that has ended, Acquire checks its arguments and sends nothing. So a mistake
	// shows at startup, and not when the first job is due.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := locker.Acquire(ended, name, s.lockOptions...); !errors.Is(err, context.Canceled) {
		return s, err
	}
	return s, nil
}

// leadershipOptions returns the options of an Elector's lock. It is an ordinary lock, whose
// waiters queue and whose release wakes them.
func (s *settings) leadershipOptions(name string) []redlock.LockOption {
	opts := slices.Concat([]redlock.LockOption{redlock.WithRetryDelay(s.wait()/40, s.wait()/8)}, s.userOptions, []redlock.LockOption{
		redlock.WithMinHold(0), redlock.WithMaxWait(math.MaxInt64), redlock.WithMaxAttempts(0), redlock.WithAutoRenew(true),
		redlock.WithOutageTolerance(s.wait()), redlock.WithWaitForGuard(false),
	})
	// With a context that has ended, Acquire checks its arguments and sends nothing.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	accepts := func(more ...redlock.LockOption) bool {
		_, err := s.locker.Acquire(ended, name, slices.Concat(opts, more)...)
		return !errors.Is(err, redlock.ErrConfig)
	}
	for _, ttl := range []time.Duration{s.minHold + s.minHold/2, s.minHold} {
		ttl = (ttl + time.Millisecond - 1).Truncate(time.Millisecond)
		// Options cannot be read, but only a longer TTL allows this minimum validity.
		if accepts(redlock.WithDriftFactor(0), redlock.WithMaxHold(0), redlock.WithMinValidity(ttl)) {
			break
		}
		if accepts(redlock.WithTTL(ttl)) {
			return append(opts, redlock.WithTTL(ttl))
		}
	}
	return opts
}

// wait returns how long to compete for a lock. It must end well within the minimum hold of a rival,
// or the waiter would repeat the rival's run.
func (s *settings) wait() time.Duration { return min(s.minHold/2, longestWait) }

func configError(format string, args ...any) error {
	return fmt.Errorf("redlockgocron: %s: %w", fmt.Sprintf(format, args...), redlock.ErrConfig)
}
