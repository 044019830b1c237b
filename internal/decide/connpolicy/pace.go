package connpolicy

import "time"

// Handshakes may be what a server lacks time for, and it also does those that a client has given up.
// So slowness must make a client dial less often. Every kind of dial takes its pace from here.

const (
	// maxPatience bounds how much later than the others a busy client finds a server, if its dials have hung.
	maxPatience = SlowLimit / 4
	// longestQuiet bounds any other wait for a further dial. A caller's default tolerance is shorter, so
	// a caller that nobody follows causes one dial, as it does when all is well.
	longestQuiet = SlowLimit / 2
)

// Attempt notes that an attempt to connect begins. It returns for how long no other begins beside
// it, unless there is news. That time grows by an eighth on average, until [Policy.Reacted].
func (p *Policy) Attempt(now time.Duration) time.Duration {
	if p.isUrgent(now) {
		return ConnectTimeouts * p.Timeout
	}

	d := max(ConnectTimeouts*p.Timeout, p.dialTook.ample(), p.patience)
	p.patience = min(d+p.Random(d/4+1), maxPatience)
	return d
}

// Reacted notes that an attempt to connect has succeeded, or has been refused.
func (p *Policy) Reacted() { p.patience = 0 }

// Renewing notes that a renewal begins, whose lock is lost unless it succeeds by some time.
func (p *Policy) Renewing(now, by time.Duration) {
	if p.renewBy <= now || by < p.renewBy {
		p.renewBy = by
	}
}

// Renewed notes that the server has replied to a renewal.
func (p *Policy) Renewed() { p.renewBy = 0 }

// TimedOut returns when an attempt ends that the program's own dialer has given up. The server still has that
// handshake to do, so this is when it would have counted as slow. Even an urgent pool dials no more often than
// a healthy one.
func (p *Policy) TimedOut(d Dialling, now time.Duration) time.Duration {
	if p.isUrgent(now) {
		return min(d.SlowAt, d.Began+ProofLasts)
	}
	return d.SlowAt
}

// isUrgent reports whether patience could cost a held lock. That ends with the lock, so it keeps no
// server overloaded for long.
func (p *Policy) isUrgent(now time.Duration) bool {
	return now < p.renewBy && p.renewBy-now <= 2*maxPatience
}
