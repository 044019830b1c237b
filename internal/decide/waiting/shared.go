package waiting

import "time"

// This file has the rules bar and admit.

// Role is the kind of lock that a waiter wants.
type Role int

// The roles.
const (
	Writer          Role = iota // an ordinary lock on one name
	WriterOfSeveral             // an ordinary lock on several names
	Reader                      // a shared lock
	Permit                      // any permit of a semaphore
)

// A writer renews its bar so often, for so long. One renewal may be lost.
const (
	BarEvery = 500 * time.Millisecond
	BarFor   = 3 * BarEvery
)

// BarsReaders reports whether the caller must keep new readers out, from now until it stops waiting.
func (w *Waiter) BarsReaders() bool { return w.Role == Writer && w.metReaders }

// HasTurn reports whether the attempt that is due uses a turn. That of a reader then passes the bars.
func (w *Waiter) HasTurn() bool { return w.hasTurn }

// AdmitsReaders reports whether a caller that has won must wake the readers in the queue. One that
// was admitted itself does not, or readers could hand the lock on among themselves for ever.
func (w *Waiter) AdmitsReaders() bool { return w.Role == Reader && !w.admitted }

// besideReaders returns the sleep of a reader that finds other readers holding the lock.
func (w *Waiter) besideReaders(p Place, v View) Step {
	delay := min(doubled(minRoundTrip, w.retries), w.retryDelay(v)) // They entered just before it joined.
	if w.attempt.Barred {
		delay = min(w.backoff(v), w.untilExpiry(p, v), BarFor)
	}
	return w.sleep(v, max(delay, v.MinSleep), Try)
}
