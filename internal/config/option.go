package config

import "github.com/redquorum/go-redlock/clock"

// Option and LockOption are embedded in the interfaces of package redlock, and seal them.
type (
	// Option changes a [Locker].
	Option interface{ apply(*Locker) }
	// LockOption changes a [Lock].
	LockOption interface{ applyLock(*Lock) }
)

// Func is a redlock.Option.
type Func func(*Locker)

func (f Func) apply(c *Locker) { f(c) }

// LockFunc is a redlock.LockOption.
type LockFunc func(*Lock)

func (f LockFunc) apply(c *Locker)   { f(&c.Lock) }
func (f LockFunc) applyLock(c *Lock) { f(c) }

// Apply applies an option.
func (c *Locker) Apply(o Option) { o.apply(c) }

// Apply applies an option.
func (c *Lock) Apply(o LockOption) { o.applyLock(c) }

// ForCall returns these defaults with the options of a call.
//
// Only the call can turn renewal off, by saying so or by choosing a TTL. A TTL among the defaults was
// chosen for crashes, by somebody who may not know how long the work of this call takes.
func ForCall[O LockOption](defaults *Lock, opts []O) (*Lock, error) {
	c := *defaults
	c.Origins = Origins{}
	for i, o := range opts {
		if LockOption(o) == nil {
			return nil, Errorf("option %d is nil", i+1)
		}
		c.Apply(o)
	}

	if c.Origins.TTL == FromDefault && c.Origins.AutoRenew == FromDefault {
		c.AutoRenew = true
	}
	return &c, nil
}

// Exclusive makes a lock refuse to be shared. The error calls it what.
func Exclusive(what string) LockFunc { return func(c *Lock) { c.Exclusive = what } }

// Permit makes a lock refuse the options that a semaphore cannot obey.
func Permit() LockFunc { return func(c *Lock) { c.Permit, c.Exclusive = true, "a permit" } }

// CallsAgain is for a caller that repeats a failed call anyway. Its call does not wait at what may be
// a wrong address, so that the caller learns the cause at once.
func CallsAgain() LockFunc { return func(c *Lock) { c.CallsAgain = true } }

// WithoutDefaultsWarning is for a Locker whose default TTL need not fit its guards: it only looks at
// locks, or each call brings its own TTL, or the first refusal ends the program.
func WithoutDefaultsWarning() Func { return func(c *Locker) { c.NoDefaultsWarning = true } }

// WithClock sets the clock, for tests. Users do not get it: a clock that stands still would keep a
// lock valid whose keys have expired.
func WithClock(source clock.Clock) Func { return func(c *Locker) { c.Clock = source } }
