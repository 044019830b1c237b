package pool

import (
	"fmt"
	"time"
)

// verifiedFor is for how long, under the failover guard, a new connection vouches for the server that
// it reached. It counts from before the dial, and applies to calls that begin within it: a lock's
// validity also counts from there, so it does not matter when the call is sent or executed.
const verifiedFor = time.Second

// errUnverified is the cause when a guard has kept a call from a server that may have been replaced.
var errUnverified = fmt.Errorf("the guard could not verify the server on a new connection: %w", ErrTimeout)

// verification is what is known of whether the address still leads to the server of a link. Pool.mu
// guards it once the link is in use.
type verification struct {
	verifiedAt time.Duration // the address led to this server at this time, or later
	verifying  bool
	// doubts counts the NOSCRIPT replies under the restart guard: behind a proxy that keeps the
	// connection, they are the only sign of a restart. cleared is how many a probe has followed.
	doubts, cleared int
}

// verifiedLocked reports whether the guards let c go to the server of l.
func (p *Pool) verifiedLocked(l *link, c *Call) bool {
	if l.doubts != l.cleared && c.Script.SetsKeys() {
		return false
	}
	return p.config.FailoverGuard == 0 || c.Script.Effect == 0 || c.Began <= l.verifiedAt+verifiedFor
}

// verifyLocked probes until no call has to wait for that any more.
func (p *Pool) verifyLocked(l *link) {
	if l.verifying {
		return
	}
	l.verifying = true
	p.wg.Go(func() {
		for pause, again := minPause, true; again; pause = min(2*pause, maxPause) {
			if p.replace(l, routine) != sameServer {
				sleep(p.ctx, jittered(pause))
			}
			p.mu.Lock()
			next := p.waiting.peek()
			again = p.link == l && next != nil && !p.verifiedLocked(l, next)
			l.verifying = again
			p.mu.Unlock()
		}
	})
}

// vouch notes that the new link next has reached the server of l, after so many doubts.
func (p *Pool) vouch(l, next *link, doubts int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.verifiedAt, l.cleared = max(l.verifiedAt, next.verifiedAt), max(l.cleared, doubts)
	l.replica.Store(next.replica.Load())
	p.startWriterLocked()
}

// sameServer reports whether two links are known to lead to one server process. Where the run id is
// hidden, a master's replication id will do.
func (l *link) sameServer(other *link) bool {
	if l.identity.Server != 0 {
		return l.identity.Server == other.identity.Server
	}
	return l.replicationID != "" && l.replicationID == other.replicationID
}
