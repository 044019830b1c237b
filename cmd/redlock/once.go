package main

import (
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/redlock"
)

const flagOnce = "once"

// checkOnce refuses what cannot be combined with --once.
func (r *runner) checkOnce() error {
	switch {
	case !r.IsSet(flagOnce):
	case len(r.names) > 1:
		return usage("run: --once takes one name")
	case r.Bool("shared"), r.IsSet("permits"):
		return usage("run: --once cannot be combined with --shared or --permits, which let several commands run")
	case r.triesOnce():
		return usage("run: --once needs time to retry after split votes; leave out --try and --wait 0")
	case r.IsSet("min-hold"):
		return usage("run: --once already sets how long the lock is kept; leave out --min-hold")
	case r.IsSet("outage-tolerance"):
		return usage("run: --once retries for as long as its wait; give --wait instead of --outage-tolerance")
	}
	return nil
}

// onceOptions returns the options that [redlock.Locker.DoOnce] gives its lock.
func (r *runner) onceOptions() []redlock.LockOption {
	first, last := config.Once(r.Duration(flagOnce))
	opts := []redlock.LockOption{first, redlock.WithWaitForGuard(r.waitsForGuard())}
	if wait := r.wait(); wait != 0 {
		opts = append(opts, redlock.WithMaxWait(wait))
	}
	return append(opts, last)
}

// onceWait returns for how long --once retries.
func (r *runner) onceWait() time.Duration {
	var derived config.Lock
	for _, o := range r.onceOptions() {
		derived.Apply(o)
	}
	return derived.MaxWait
}

// skipStatus returns the status of a run with --once that has not got the lock. Only a skip may
// pass for a success.
func (r *runner) skipStatus(err error) int {
	switch {
	case !errors.Is(err, redlock.ErrTaken):
		return exitNoQuorum
	case r.IsSet("conflict-exit-code"):
		return r.Int("conflict-exit-code")
	}
	r.log.Info("skipped", "names", r.names, "reason", err)
	return exitOK
}
