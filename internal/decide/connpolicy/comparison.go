package connpolicy

import (
	"time"

	"github.com/redquorum/go-redlock/internal/refusal"
)

// A comparison finds out where a new connection leads. One counts at a time. It has further dials if its first
// is slow, or began too early for a call. The zero value says that there is no comparison.
type comparison struct {
	phase     comparisonPhase
	first     int           // the number of the first dial that began after all the evidence
	latest    Dialling      // the newest of its dials
	slowAt    time.Duration // when that dial counts as slow; 0 once it does
	againAt   time.Duration // no acquisition gets a second dial earlier; 0 from then on
	causes    causes
	takeover  takeover // the strongest that a cause or the finding has asked for
	holdUntil time.Duration
}

// attendsTo reports whether the comparison has the cause, and is not so slow that it needs another dial.
func (c *comparison) attendsTo(cause causes) bool {
	return c.causes&cause != 0 && (c.slowAt != 0 || c.phase == draining)
}

type comparisonPhase uint8

const (
	noComparison comparisonPhase = iota
	dialling
	draining // the new connection is ready, and waits for the calls in flight
)

// causes is the evidence that the connection may no longer be the right one.
type causes uint8

const (
	schedule causes = 1 << iota
	move
	cure
	lackOfProof
)

// takeover says when the new connection replaces the old one.
type takeover uint8

const (
	ifDifferent takeover = iota // unless it is known to reach the same server
	ifDrained                   // if the calls in flight on the old one finish in time
	always
)

// startComparison adds a cause and a dial. Calls wait until holdUntil at most, and not at all if that is 0.
func (p *Policy) startComparison(a *Action, cause causes, t takeover, holdUntil time.Duration, v View) {
	c := &p.conn.comparison
	newEvidence := c.phase == noComparison || cause&^(c.causes|lackOfProof) != 0 || t > c.takeover
	c.causes, c.takeover, c.holdUntil = c.causes|cause, max(c.takeover, t), max(c.holdUntil, holdUntil)
	if c.phase == draining {
		return
	}

	if c.phase == noComparison { // A quiet pool waits for as long as it has done without a dial.
		c.againAt = v.Now + min(v.Now-p.conn.proof.at, longestQuiet)
	}
	if p.dials++; newEvidence {
		c.first = p.dials
	}
	c.phase, c.slowAt = dialling, v.Now+p.Attempt(v.Now)
	c.latest = Dialling{p.dials, v.Now, c.slowAt}
	a.Do, a.Dial = a.Do|Dial, c.latest
}

// Comparing reports whether a comparison is under way.
func (p *Policy) Comparing() bool { return p.conn.comparison.phase != noComparison }

// Quarantines reports whether the restart guard would take any new connection for a restart.
func (p *Policy) Quarantines() bool { return p.RestartGuard && p.conn.Anonymous }

func (p *Policy) probeDue(call Call) bool {
	c := &p.conn
	return (call.Began >= c.probeAt || c.idleBefore(call) >= LongIdle) && c.comparison.causes&schedule == 0 && !p.Quarantines()
}

func (p *Policy) probe(a *Action, idle time.Duration, v View) {
	t, holdUntil := ifDifferent, time.Duration(0)
	if idle >= LongIdle || p.Lifetime > 0 && v.Now-p.conn.since >= p.Lifetime {
		if t = ifDrained; idle >= askEvery {
			holdUntil = p.holdUntil(v)
		}
	}
	p.startComparison(a, schedule, t, holdUntil, v)
}

func (p *Policy) scheduleProbe(now time.Duration) {
	wait := p.jittered(probeEvery)
	if left := p.Lifetime - (now - p.conn.since); left > 0 {
		wait = min(wait, left)
	}
	p.conn.probeAt = now + wait
}

// remedy is how a new connection might end a refusal.
type remedy struct {
	takeover   takeover
	maxBackoff time.Duration // short where a cure is likely, and held locks depend on it
}

// remedyFor knows the refusals that are about the connection or its server, not about the call. A
// new connection may reach another server, or log in with fresh credentials.
func (p *Policy) remedyFor(c Call, kind refusal.Kind) (_ remedy, curable bool) {
	switch kind {
	case refusal.ReadOnly, refusal.MasterDown, refusal.Moved, refusal.LoggedOut:
		return remedy{always, firstPause}, true
	case refusal.Busy, refusal.Unwritable, refusal.ClusterDown:
		return remedy{ifDifferent, probeEvery}, !p.Quarantines()
	case refusal.Forbidden:
		switch {
		case !p.LoginChanges:
			return remedy{ifDifferent, probeEvery}, !p.Quarantines()
		case c.Effect == 0: // Perhaps only the queues are forbidden.
			return remedy{ifDrained, probeEvery}, !p.Quarantines()
		}
		return remedy{always, 2 * firstPause}, true
	default:
		return remedy{}, false
	}
}

func (p *Policy) refused(a *Action, call Call, kind refusal.Kind, v View) {
	if kind == refusal.NoScript {
		p.scriptsLost(a, v)
		return
	}

	r, curable := p.remedyFor(call, kind)
	if !curable {
		return
	}

	c := &p.conn.comparison
	untried := !v.Worked && v.Now-p.conn.since < Settled // Another new connection would fare no better.
	if c.phase == draining || !c.attendsTo(cure) && !untried && p.allow(&p.cures, v.Now, r.maxBackoff) {
		p.startComparison(a, cure, r.takeover, p.holdUntil(v), v)
	}
	if c.causes&cure != 0 && p.Holds() {
		a.Do |= Retry
	}
}

func (p *Policy) compared(a *Action, e Event, v View) {
	c := &p.conn.comparison
	if e.Finding == SameServer {
		p.dialTook.note(v.Now - e.Dial.Began)
		p.reached(e.Dial, e.Epoch)
	}

	if c.phase != dialling || e.Dial.Number < c.first {
		return
	}

	newest := e.Dial == c.latest
	if c.causes&move != 0 {
		p.falseAlarm = e.Finding != OtherMaster && e.Finding != Unreachable
	}

	switch e.Finding {
	case SameServer:
	case OtherMaster:
		c.takeover = always
	case Unidentified:
		c.takeover = max(c.takeover, ifDrained)
	case Unreachable, OtherReplica:
		if p.disproved(e.Err, v); !newest {
			return
		}
		c.takeover = ifDifferent
	}

	if c.takeover != ifDifferent {
		c.phase = draining
		a.Do |= Drain
		return
	}

	old := *c
	if p.endComparison(v); !newest && old.causes&lackOfProof != 0 { // Newer calls wait for the newer dials.
		*c = comparison{phase: dialling, first: e.Dial.Number + 1, latest: old.latest, slowAt: old.slowAt, causes: lackOfProof}
	} else if old.causes&lackOfProof != 0 && p.breaksStep(e, v) {
		p.startComparison(a, schedule, ifDifferent, 0, v)
	}
}

// breaksStep reports whether a second dial is to follow a proof at once. Behind an address that takes turns,
// a few clients that dial in step can each reach one server for ever. A slow server gets no such dial.
func (p *Policy) breaksStep(e Event, v View) bool {
	const oneIn = 2
	isQuick := v.Now-e.Dial.Began < p.Timeout/4
	return v.Wary && e.Finding == SameServer && isQuick && p.Random(oneIn) == oneIn-1
}

func (p *Policy) drained(a *Action, v View) {
	if v.InFlight == 0 || p.conn.comparison.takeover == always {
		a.Do |= Switch
	}
	p.endComparison(v)
}

func (p *Policy) endComparison(v View) {
	if p.conn.comparison.causes&schedule != 0 {
		p.scheduleProbe(v.Now)
	}
	p.conn.comparison = comparison{}
}
