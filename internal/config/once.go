package config

import (
	"time"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/decide/job"
)

// Once returns the two options that make a lock that of redlock.Locker.DoOnce. The caller's own
// options go between them: they replace what the first derives, and the last one follows from them.
// An attempt to acquire such a lock fails with ErrTaken only if another caller runs or has run the job.
func Once(window time.Duration) (first, last LockFunc) {
	first = func(c *Lock) {
		c.Once, c.Window, c.Exclusive = true, window, "a job that runs once"
		c.MaxWait = job.DefaultWait(window)
		c.MinHold, c.MaxAttempts, c.WaitForGuard = 0, 0, true
	}

	last = func(c *Lock) {
		if c.TTL < MinTTL {
			c.TTL = c.Job().Hold()
		}
	}
	return first, last
}

// Scheduled says of a lock with [Once] that each call is for a run of its own. An election uses such
// locks too, and is meant to meet the same holder again and again.
func Scheduled() LockFunc { return func(c *Lock) { c.Scheduled = true } }

// Job returns the timing of a scheduled job. That of a lock without Once follows from its minimum
// hold, and their window is positive only if that is longer than the wait.
func (c *Lock) Job() job.Timing {
	if c.Once {
		return job.Timing{Window: c.Window, Wait: c.MaxWait}
	}
	return job.Timing{Window: c.MinHold - c.MaxWait, Wait: c.MaxWait}
}

// ReliesOnWindow reports whether this is a job whose runner may rely on its lock for the whole window,
// without a renewal. A guard must then cover the window, as it covers a TTL. With a long window, the
// keys beyond the TTL only say that the job has run, which no guard has to outlast. The runner cannot
// rely on them for the length of its own guard, because a rival's may be shorter.
func (c *Lock) ReliesOnWindow() bool { return c.Once && !c.LongWindow && !c.FittedWindow }

// RisksRepeat reports whether a job is to run although the nodes may have forgotten a run within its window.
// An election is no run, and its winner waits out a pause like any holder.
func (c *Lock) RisksRepeat() bool { return c.LongWindow || !c.Scheduled }

// firstTTL returns the TTL that the first validity of a lock comes from.
func (c *Lock) firstTTL() time.Duration {
	if c.ReliesOnWindow() {
		return max(c.TTL, c.Job().Hold())
	}
	return c.TTL
}

func (c *Lock) validateWindow(l *Labels) error {
	switch {
	case !c.Once:
	case c.MaxWait <= 0 || c.MaxWait > clock.Longest:
		return Errorf("%s: a job that runs once needs time to retry, and a limit; leave it out", l.Spell("WithMaxWait", c.MaxWait))
	case c.Window < min(c.MaxWait, job.ShortestWait):
		return Errorf("%s: less than %v; make it longer than the starts of the replicas differ", l.window(c.Window), min(c.MaxWait, job.ShortestWait))
	case c.Window > clock.Longest-c.MaxWait:
		return Errorf("%s: with the wait, that is more than 366 days", l.window(c.Window))
	case c.Scheduled && c.Origins.OutageTolerance != FromDefault:
		return Errorf("%s: a job that runs once retries for as long as its wait; use %s instead",
			l.Spell("WithOutageTolerance", c.OutageTolerance), l.Spell("WithMaxWait", nil))
	case c.MinHold != 0:
		return Errorf("%s: the window already sets how long the lock is kept; leave it out", l.Spell("WithMinHold", c.MinHold))
	}
	return nil
}
