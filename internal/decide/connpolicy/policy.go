package connpolicy

import (
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
)

const (
	// ProofLasts is for how long the failover guard relies on a proof. It counts from before the dial
	// or the question, and applies to calls that begin within it: a lock's validity also counts from
	// there, so the pause on a new master outlasts the lock whenever the call is executed.
	ProofLasts = time.Second
	// Settled is the age from which a connection is no longer a recent attempt to reach the server.
	Settled = 500 * time.Millisecond
	// SlowLimit is for how long a dial, a lookup or a question goes on after its callers have stopped
	// waiting. It allows for two name servers that are down.
	SlowLimit = 15 * time.Second
	// ConnectTimeouts is how many node timeouts connecting may take, at least, before another attempt
	// begins beside it. TCP, TLS and the handshake are several round trips.
	ConnectTimeouts = 4
	// LongIdle is the time without a call after which a router may have forgotten a connection.
	LongIdle = 10 * time.Second

	askEvery   = 500 * time.Millisecond
	probeEvery = 30 * time.Second // at most; the least is half of it
)

// Policy follows the address of one pool. It is not safe for concurrent use.
type Policy struct {
	Settings

	conn connection

	// These outlive connections, since a futile comparison may end with a new one.
	dials        int // how many were begun
	moves, cures backoff
	falseAlarm   bool // the last comparison for a move has found no other master

	askTook, dialTook recentTime    // of questions and dials that have succeeded
	patience          time.Duration // with the next attempt to connect, if the server has not reacted to the last
	renewBy           time.Duration // when the first lock ends whose renewal has had no reply; 0 if there is none
}

// A recentTime is about the longest that something has taken recently.
type recentTime time.Duration

// note bounds a sample, because a server that was frozen is not slow. One quick sample says little.
func (r *recentTime) note(took time.Duration) { *r = max(recentTime(min(took, SlowLimit/4)), *r/2) }

// ample returns a time that is very likely to suffice.
func (r recentTime) ample() time.Duration { return 2 * time.Duration(r) }

// ConnectTime returns how long to allow for a new connection. It is 0 before the first.
func (p *Policy) ConnectTime() time.Duration { return p.dialTook.ample() }

// Delay returns how long an acquisition on a quiet connection may have to wait before it is sent:
// for the answer to a question, and under the failover guard for a proof.
func (p *Policy) Delay() time.Duration {
	if p.FailoverGuard {
		return max(p.askTook, p.dialTook).ample()
	}
	return min(p.askTook.ample(), p.Timeout/2)
}

// connection is the state of the connection in use.
type connection struct {
	Connection
	since, usedAt  time.Duration
	lockedAt       time.Duration // when the latest call with an effect began
	askAt, probeAt time.Duration

	question   question
	comparison comparison
	proof      proof
	silence    silence
}

func (c *connection) use(call Call) {
	if c.usedAt = max(c.usedAt, call.Began); call.Effect != 0 {
		c.lockedAt = max(c.lockedAt, call.Began)
	}
}

// idleBefore returns for how long the connection has been idle. For a grant or a renewal only other
// such calls count, or the comparisons of a watched lock would keep it from ever getting a new connection.
func (c *connection) idleBefore(call Call) time.Duration {
	if call.Effect != 0 {
		return call.Began - c.lockedAt
	}
	return call.Began - c.usedAt
}

// Connect starts over with a connection. Results for earlier ones must not be reported any more.
func (p *Policy) Connect(c Connection, v View) {
	p.conn = connection{Connection: c, since: v.Now, usedAt: v.Now, lockedAt: v.Now, askAt: c.DialledAt + askEvery}
	p.conn.proof = proof{at: c.DialledAt, epoch: c.Epoch, byWitnesses: c.Vouchable}
	if c.Elected {
		p.conn.proof = proof{at: never, byWitnesses: true}
	}

	p.dialTook.note(v.Now - c.DialledAt)
	p.scheduleProbe(v.Now)
	p.watch(v)
}

// Passes notes a call and returns true if it needs no [Used] event. That is the usual case, and
// spares the caller a look at the clock.
func (p *Policy) Passes(c Call) bool {
	conn := &p.conn
	if p.probeDue(c) || p.askDue(c.Began) || p.proofDue(c) || conn.silence.state == unwatched {
		return false
	}
	conn.use(c)
	return true
}

// Handle takes an event of the connection in use.
func (p *Policy) Handle(e Event, v View) (a Action) {
	switch e.Kind {
	case Used:
		p.used(&a, e.Call, v)
	case Blocked:
		p.prove(&a, e.Call, v)
	case Refused:
		p.refused(&a, e.Call, e.Refusal, v)
	case Announced:
		p.announced(&a, v)
	case Answered:
		p.answered(&a, e, v)
	case Compared:
		p.compared(&a, e, v)
	case Drained:
		p.drained(&a, v)
	case Tested:
		p.tested(e, v)
	case Woke:
		p.woke(&a, v)
	}
	return a
}

func (p *Policy) used(a *Action, c Call, v View) {
	if p.probeDue(c) {
		p.probe(a, p.conn.idleBefore(c), v)
	}
	if p.askDue(c.Began) {
		p.ask(a, c.Began >= max(p.conn.askAt, p.conn.usedAt)+askEvery, v)
	}
	if p.proofDue(c) {
		p.prove(a, c, v)
	}
	p.conn.use(c)
	p.watch(v)
}

func (p *Policy) woke(a *Action, v View) {
	for _, until := range p.conn.waits() {
		if *until <= v.Now {
			*until = 0
		}
	}
	p.look(a, v)
}

// waits returns the ends of the waits. Each is 0 unless it is in force.
func (c *connection) waits() [5]*time.Duration {
	return [...]*time.Duration{
		&c.question.holdUntil, &c.comparison.holdUntil, &c.comparison.slowAt, &c.comparison.againAt, &c.proof.retryAt,
	}
}

// WakeAt returns when the policy next needs a [Woke] event, or 0 if it needs none.
func (p *Policy) WakeAt() time.Duration {
	next := p.conn.silence.lookAt
	for _, until := range p.conn.waits() {
		if *until != 0 && (next == 0 || *until < next) {
			next = *until
		}
	}
	return next
}

// Holds reports whether all calls wait.
func (p *Policy) Holds() bool {
	return p.conn.question.holdUntil != 0 || p.conn.comparison.holdUntil != 0 || p.conn.comparison.phase == draining
}

// MaySend says whether a call may go to the server of the connection.
func (p *Policy) MaySend(c Call) Permit {
	switch {
	case p.conn.comparison.attendsTo(move) && c.Effect == scripts.Grants:
		return Leaving
	case !p.proven(c):
		return Unproven
	case p.Holds():
		return Held
	}
	return Send
}

// holdUntil returns when calls stop waiting for a question or a comparison that begins now.
func (p *Policy) holdUntil(v View) time.Duration {
	const (
		setup      = 250 * time.Millisecond // ample for resolving a name, TLS and credentials
		roundTrips = 4                      // of TCP, TLS and the handshake
	)
	return v.Now + max(min(setup+roundTrips*v.RoundTrip, p.Timeout/2-v.RoundTrip), 1)
}

// jittered returns between half of d and d, so that many clients do not act at once.
func (s *Settings) jittered(d time.Duration) time.Duration { return d/2 + s.Random(d/2+1) }

// backoff spaces out attempts that may be futile. The zero value allows one at once.
type backoff struct {
	last, pause time.Duration
}

// firstPause is the pause of a backoff after its first attempt, before jitter.
const firstPause = 500 * time.Millisecond

// allow reports whether an attempt may be made now, and counts it. The pause doubles with each
// attempt, but this caller waits no longer than longest. It starts over after a quiet time.
func (s *Settings) allow(b *backoff, now, longest time.Duration) bool {
	since := now - b.last
	if since < min(b.pause, longest) {
		return false
	}

	if since > 2*probeEvery {
		b.pause = 0
	}
	b.last, b.pause = now, min(max(2*b.pause, s.jittered(firstPause)), s.jittered(probeEvery))
	return true
}
