package redlockgocron

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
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
// WithMinHold, WithMaxWait, WithMaxAttempts, WithOutageTolerance and WithAutoRenew(false) are refused,
// because this package sets them. An [Elector] needs neither WithWaitForGuard nor WithLongWindow.
//
// A crash does not end the minimum hold. The keys of a [Locker] last for what is left of it, or for
// the TTL plus one wait if that is longer, and the failover guard prolongs that. An Elector
// raises a shorter TTL to the minimum hold.
func WithLockOptions(opts ...redlock.LockOption) Option {
	return func(s *settings) { s.lockOptions = append(s.lockOptions, opts...) }
}

// settings are what a Locker and an Elector have in common.
type settings struct {
	locker      *redlock.Locker
	minHold     time.Duration
	logger      *slog.Logger
	lockOptions []redlock.LockOption // They make an ordinary lock, with the wait as its limit.
}

// newSettings applies the options, and checks them for a lock on name.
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

	if option := s.reservedOption(); option != "" {
		return s, configError("WithLockOptions: this package sets %s itself; leave it out", option)
	}

	// Several retries must fit into the wait, which can be as short as the default retry delay.
	s.lockOptions = slices.Concat([]redlock.LockOption{redlock.WithRetryDelay(s.wait()/40, s.wait()/8)}, s.lockOptions, []redlock.LockOption{
		redlock.WithMinHold(0), redlock.WithMaxWait(s.wait()), redlock.WithMaxAttempts(0), redlock.WithAutoRenew(true),
	})

	// With a context that has ended, Acquire checks its arguments and sends nothing. So a mistake
	// shows at startup, and not when the first job is due.
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := locker.Acquire(ended, name, s.jobOptions()...); !errors.Is(err, context.Canceled) {
		return s, err
	}
	return s, nil
}

// reservedOption names one of the program's options that this package would override, or returns "".
func (s *settings) reservedOption() string {
	given, err := config.ForCall(&config.Lock{MaxWait: s.wait(), AutoRenew: true}, s.lockOptions)
	switch {
	case err != nil: // Acquire reports it.
	case given.MinHold != 0:
		return "WithMinHold"
	case given.MaxWait != s.wait():
		return "WithMaxWait"
	case given.MaxAttempts != 0:
		return "WithMaxAttempts"
	case given.Origins.OutageTolerance != config.FromDefault:
		return "WithOutageTolerance"
	case !given.AutoRenew:
		return "WithAutoRenew"
	}
	return ""
}

// jobOptions returns the options of a lock that fails with ErrTaken only if a quorum shows its holder.
func (s *settings) jobOptions() []redlock.LockOption {
	first, last := config.Once(s.minHold - s.wait())
	return slices.Concat([]redlock.LockOption{first}, s.lockOptions, []redlock.LockOption{last})
}

// wait returns how long to compete for a lock. It must end well within the minimum hold of a rival,
// or the waiter would repeat the rival's run.
func (s *settings) wait() time.Duration { return min(s.minHold/2, longestWait) }

func configError(format string, args ...any) error {
	return fmt.Errorf("redlockgocron: %s: %w", fmt.Sprintf(format, args...), redlock.ErrConfig)
}
