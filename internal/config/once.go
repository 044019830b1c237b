package config

import (
	"time"

	"github.com/redquorum/go-redlock/clock"
)

// The bounds of the wait that [Once] derives. The shorter one leaves time to connect and to retry
// after split votes. The longer one keeps the lock from outlasting a large window by much.
const (
	minOnceWait = time.Second
	maxOnceWait = 5 * time.Second
)

// Once returns the two options that make a lock that of redlock.Locker.DoOnce. The caller's own
// options go between them: they replace what the first derives, and the last one follows from them.
// An attempt to acquire such a lock fails with ErrTaken only if another caller runs or has run the job.
func Once(window time.Duration) (first, last LockFunc) {
	first = func(c *Lock) {
		c.Once, c.Window, c.Exclusive = true, window, "a job that runs once"
		c.MaxWait = min(max(window/10, minOnceWait), maxOnceWait)
		c.MinHold, c.MaxAttempts, c.WaitForGuard = 0, 0, true
	}
	last = func(c *Lock) {
		if c.validateWindow() == nil {
			// The keys outlast the window even if their holder crashes.
			c.TTL = max(c.TTL, (c.Hold() + time.Millisecond - 1).Truncate(time.Millisecond))
			c.OutageTolerance = c.MaxWait
		}
	}
	return first, last
}

// Hold returns for how long after its acquisition a released lock keeps others out. A caller that
// comes at the end of a window may still be retrying for as long as its wait.
func (c *Lock) Hold() time.Duration {
	if c.Once {
		return c.Window + c.MaxWait
	}
	return c.MinHold
}

// KeepUntil returns when the keys of a lock end that was acquired at began and is released now. A
// caller that has come while a long job ran may also still be retrying.
func (c *Lock) KeepUntil(began, now time.Duration) time.Duration {
	if c.Once {
		return max(began+c.Hold(), now+c.MaxWait)
	}
	return began + c.Hold()
}

// Lateness returns how much later than another caller one may begin to wait without getting the lock
// after that one. It is positive only for the locks of scheduled jobs.
func (c *Lock) Lateness() time.Duration { return c.Hold() - c.MaxWait }

func (c *Lock) validateWindow() error {
	switch {
	case !c.Once:
	case c.MaxWait <= 0 || c.MaxWait > clock.Longest:
		return Errorf("WithMaxWait(%v): a job that runs once needs time to retry, and a limit; leave it out", c.MaxWait)
	case c.Window < min(c.MaxWait, minOnceWait):
		return Errorf("window %v: less than %v; make it longer than the starts of the replicas differ", c.Window, min(c.MaxWait, minOnceWait))
	case c.Window > clock.Longest-c.MaxWait:
		return Errorf("window %v: with the wait, that is more than 366 days", c.Window)
	case c.MinHold != 0:
		return Errorf("WithMinHold(%v): the window already sets how long the lock is kept; leave it out", c.MinHold)
	}
	return nil
}
