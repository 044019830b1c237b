package follow

import (
	"time"

	"github.com/redquorum/go-redlock/internal/refusal"
)

// check is the one comparison with a new connection that counts. The zero value says that there is none.
type check struct {
	phase     checkPhase
	number    int
	began     time.Duration
	causes    causes
	takeover  takeover // the strongest that a cause or the finding has asked for
	holdUntil time.Duration
}

type checkPhase uint8

const (
	unchecked checkPhase = iota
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

// startCheck adds a cause. Calls wait until holdUntil at most, and not at all if that is 0.
func (p *Policy) startCheck(a *Action, cause causes, t takeover, holdUntil time.Duration, v View) {
	c := &p.conn.check
	c.causes, c.takeover, c.holdUntil = c.causes|cause, max(c.takeover, t), max(c.holdUntil, holdUntil)
	if c.phase != draining {
		p.checks++
		c.phase, c.number, c.began = dialling, p.checks, v.Now
		a.Do, a.Check, a.OnlyChecks = a.Do|Dial, c.number, c.takeover == ifDifferent
	}
}

// quarantines reports whether the restart guard would take any new connection for a restart.
func (p *Policy) quarantines() bool { return p.RestartGuard && p.conn.Anonymous }

func (p *Policy) probeDue(call Call) bool {
	c := &p.conn
	return (call.Began >= c.probeAt || c.idleBefore(call) >= longIdle) && c.check.causes&schedule == 0 && !p.quarantines()
}

func (p *Policy) probe(a *Action, idle time.Duration, v View) {
	t, holdUntil := ifDifferent, time.Duration(0)
	if idle >= longIdle || p.Lifetime > 0 && v.Now-p.conn.since >= p.Lifetime {
		if t = ifDrained; idle >= askEvery {
			holdUntil = p.holdUntil(v)
		}
	}
	p.startCheck(a, schedule, t, holdUntil, v)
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
		return remedy{ifDifferent, probeEvery}, !p.quarantines()
	case refusal.Forbidden:
		switch {
		case !p.LoginChanges:
			return remedy{ifDifferent, probeEvery}, !p.quarantines()
		case c.Effect == 0: // Perhaps only the queues are forbidden.
			return remedy{ifDrained, probeEvery}, !p.quarantines()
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
	c := &p.conn.check
	untried := !v.Worked && v.Now-p.conn.since < Settled // Another new connection would fare no better.
	if c.phase == draining || c.causes&cure == 0 && !untried && p.allow(&p.cures, v.Now, r.maxBackoff) {
		p.startCheck(a, cure, r.takeover, p.holdUntil(v), v)
	}
	if c.causes&cure != 0 && p.Holds() {
		a.Do |= Retry
	}
}

func (p *Policy) checked(a *Action, e Event, v View) {
	c := &p.conn.check
	if c.phase != dialling || e.Check != c.number {
		return
	}
	if c.causes&move != 0 {
		p.falseAlarm = e.Finding != OtherMaster && e.Finding != Unreachable
	}
	switch e.Finding {
	case SameServer:
		p.reached(c, e.Epoch)
	case OtherMaster:
		c.takeover = always
	case Unidentified:
		c.takeover = max(c.takeover, ifDrained)
	case Unreachable, OtherReplica:
		c.takeover = ifDifferent
		p.disproved(e.Err, v)
	}
	if c.takeover == ifDifferent {
		p.endCheck(v)
		return
	}
	c.phase = draining
	a.Do |= Drain
}

func (p *Policy) drained(a *Action, v View) {
	if v.InFlight == 0 || p.conn.check.takeover == always {
		a.Do |= Switch
	}
	p.endCheck(v)
}

func (p *Policy) endCheck(v View) {
	if p.conn.check.causes&schedule != 0 {
		p.scheduleProbe(v.Now)
	}
	p.conn.check = check{}
}
