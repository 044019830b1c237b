package job

import "time"

// A watch says until when no whole run can have passed a caller by.
type watch struct{ until time.Duration }

// sawFree notes that a look from began until now has found the name free. A run may have been
// acquiring the lock at that time, so its keys are only certain to last for another window. A look
// that comes too late says nothing about the time before it.
func (w *watch) sawFree(began, now, window time.Duration) {
	if now < w.until {
		w.until = max(w.until, began+window)
	}
}

// A Vigil applies the rule "plain" to a caller that waits like any other, and waits out the pauses of
// the guards. It only watches for runs if the window is positive.
type Vigil struct {
	Timing
	Began time.Duration
	watch watch // zero until a look during a pause has found the name free
}

// Watches reports whether each attempt that meets a pause must be followed by a look.
func (v *Vigil) Watches() bool { return v.Window > 0 }

// Looked takes such a look.
func (v *Vigil) Looked(now time.Duration, look Look) {
	switch {
	case !look.IsFree(nil):
	case v.watch.until == 0 && now-v.Began < v.Hold():
		v.watch.until = look.Began + v.Window
	default:
		v.watch.sawFree(look.Began, now, v.Window)
	}
}

// Lapsed reports whether a caller that is waiting out a pause must give up.
func (v *Vigil) Lapsed(now time.Duration) bool { return v.Watches() && now > v.watch.until }

// Accepts reports whether a win counts. After a pause the caller has one more wait.
func (v *Vigil) Accepts(now time.Duration) bool {
	return v.watch.until == 0 || now-v.watch.until <= v.Wait
}
