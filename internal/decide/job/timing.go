package job

import "time"

// Timing has the two durations on which all callers of a job agree.
type Timing struct {
	Window time.Duration // callers that begin within so long of the first do not repeat its run
	Wait   time.Duration // for how long a caller retries
}

// The bounds of the default wait. The shorter one leaves time to connect and to retry after split
// votes. The longer one keeps the lock from outlasting a large window by much.
const (
	ShortestWait = time.Second
	longestWait  = 5 * time.Second
)

// DefaultWait returns the wait of a caller that has chosen none.
func DefaultWait(window time.Duration) time.Duration {
	return min(max(window/10, ShortestWait), longestWait)
}

// Hold returns for how long the keys of a run last, at least.
func (t Timing) Hold() time.Duration { return t.Window + t.Wait }

// Validity returns for how long a runner may rely on its lock without a renewal, if clocks can
// differ by drift during the hold. The keys must outlast the lock by a wait.
func (t Timing) Validity(drift time.Duration) time.Duration { return t.Hold() - max(drift, t.Wait) }

// KeepUntil returns when the keys end of a run that began at some time, and is released now.
func (t Timing) KeepUntil(began, now time.Duration) time.Duration {
	return max(began+t.Hold(), now+t.Wait)
}

// PauseRetry returns how often a caller tries during the pause of a guard. A window must not pass
// between two looks, even if a few of them fail.
func (t Timing) PauseRetry() time.Duration {
	if t.Window <= 0 { // There is no job.
		return time.Second
	}
	return min(max(t.Window/8, 50*time.Millisecond), time.Second)
}

// OverlapWarning is the message for a skip that [Timing.Overlaps].
const OverlapWarning = "job skipped for an earlier run: that run may hang or have left a process behind; " +
	"if not, the interval must be longer than the window, and than the job, plus the wait"

// Overlaps reports whether a call has lost its run to one that was due so much earlier, or later. If the window
// equals the interval, the scheduler's jitter puts every second call just inside it.
func (t Timing) Overlaps(earlier time.Duration) bool {
	jitter := min(t.Window/100, time.Second)
	return earlier.Abs() >= t.Window-jitter
}

// Age returns how much earlier than a call a run was due at least, if its token has no date. The run's
// keys have some TTL left, and the call has taken some time.
func (t Timing) Age(left, took time.Duration) time.Duration { return max(t.Hold()-left-took, 0) }

// WindowLeft returns for how long after the beginning of a call the window lasts of a run that was due so much
// earlier. The TTL of its keys limits the effect of clocks that differ.
func (t Timing) WindowLeft(earlier, left, took time.Duration) time.Duration {
	return min(t.Window-max(earlier, 0), took+left-t.Wait)
}
