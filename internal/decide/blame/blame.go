// Package blame decides whether a wait that has ended without the lock is put down to the nodes. It sends
// nothing, and reads no clock.
//
// The nodes are to blame if too many of them cannot vote at present. Otherwise the caller gets the
// latest failure that held during its own wait, which [News] keeps.
//
// When a caller's deadline passes, a server is overdue if it has owed the Locker a reply for four
// round trips and 55 ms. The caller's own wait may have been shorter than that. A process that was
// itself stalled for so long cannot always tell this from servers that hang, and on a machine without
// any spare CPU, even the node timeout can pass.
//
// This rule sometimes gives only the context's error, without a reason. That is rare if another
// client held the lock, and common if others were only trying to get it. It can also happen to a
// call that waits about one round trip for nodes that refuse every attempt. Of callers that wait
// two or three round trips for a lock that stays free, a tenth get only their context's error.
package blame

import (
	"math"
	"time"
)

// Never stands for the time until a server votes if nothing tells when it will.
const Never time.Duration = math.MaxInt64

// A Server is what a process knows of a server at the end of a wait.
type Server struct {
	Suspect bool          // Its pool sends it no acquisitions.
	Pause   time.Duration // So much is left of a guard's pause.
	Refuses bool          // In that pause, it still refuses a name that others hold.

	Silence time.Duration // For so long it has owed this process a reply, and has sent none.
	Awaited time.Duration // For so long the caller's own attempt has lacked its vote.
	Usual   time.Duration // A healthy server replies within this time.
	Timeout time.Duration // Timeout is the node timeout.
}

// A Wait is a call whose context has ended. Its durations reach up to the present.
type Wait struct {
	Length  time.Duration // The call began so long ago.
	Asking  time.Duration // For so long the caller, or the one that it has queued behind, has wanted a reply.
	Overrun time.Duration // The deadline passed so long ago, if it has.

	Cancelled bool // The caller has left for a reason of its own, so a short delay is no outage for it.
	SawHolder bool // The latest failure that held during the wait is that others had the name.
}

// UntilVote returns how long it takes until a server can vote: 0, the rest of its pause, or [Never].
func (w Wait) UntilVote(s Server) time.Duration {
	switch {
	case s.Suspect, w.isOverdue(s):
		return Never
	case w.SawHolder && s.Refuses:
		return 0
	}
	return s.Pause
}

// isOverdue reports whether a server has taken longer than a healthy one does.
//
// A stalled process reads no replies, which looks like the silence of all servers. So time counts only
// if the process is known to have run at its end or its start: neither a wait nor a question begins
// during a stall, and a caller that wakes long after its deadline has just come out of one.
func (w Wait) isOverdue(s Server) bool {
	silence := s.Silence
	if silence < w.Length {
		silence = min(silence, w.Asking)
	}

	allowed := s.Usual
	if w.Cancelled {
		allowed = max(allowed, s.Timeout)
	}
	return max(silence, s.Awaited)-w.Overrun > allowed
}
