package guardmodel_test

import (
	"time"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/redlock"
)

// restorable returns for how long after a renewal the node's own promise lets the holder pass a pause.
func (m model) restorable() time.Duration {
	l := lease.Lease{Lists: lease.Lists{Current: 1}, TTL: m.ttl, Drift: clock.Drift(m.ttl, redlock.DefaultDriftFactor)}
	l.Nodes = []lease.Node{{Until: l.TTL - l.Drift}} // It was renewed at time 0.
	return m.onSlowClock(l.Pass(0).Promised)
}

// covered returns from how long after the beginning of a pause a quorum's renewal lets the holder pass
// it. A slow clock would only make the holder wait for longer.
func (m model) covered() time.Duration {
	pause := lease.Pause{LostAt: connpolicy.Pause(0, m.delay), Guard: m.guard}
	if m.has(hastyCover) {
		pause.LostAt = 0
	}
	return pause.CoveredAt(m.ttl)
}

// restores calls next with each state that can follow if the holder's refill passes the pause of a master.
func (m fleet) restores(from *state, master int, next func(step string, s state)) {
	open := *from
	if !open.pauses[master] || open.taken(master) || !m.usable(&open, master) {
		return
	}

	if s := open; m.has(endedPromises) || s.within(m.restorable(), holderPromise) && m.goesOn(&s, master) {
		if late := s; m.has(lateRefills) && late.refilling == 0 {
			late.refilling = master
			next("the holder sends master %d a refill that may pass its pause", late)
		}
		m.promise(&s, master)
		next("the holder restores its key on master %d", s)
	}

	// A promise counts from before its command was sent, so that of a late refill is the one above.
	if s := open; s.refilling == master {
		s.refilling = 0
		s.stamp(keySet(master))
		next("master %d executes that refill late", s)
	}

	// Here the node may promise the lock to both. That does no harm if the rival's promise is older than
	// the renewal, because the quorum then outlasts it. So only the timings are kept in which it is not.
	if s := open; m.has(otherNodes) && s.after(m.covered(), reached(master)) &&
		(!s.rivalHolds || s.limit(reached(master), rivalPromise, -m.covered()-1)) {
		s.stamp(keySet(master), holderPromise)
		next("a quorum has renewed the lock, and the holder restores its key on master %d", s)
	}
}
