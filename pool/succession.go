package pool

import (
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool/internal/dial"
)

// This file has what the failover guard does when a node's address has led to another master: how long that
// one pauses, and which locks may go on there. The newest connection tells which master it is. That is
// enough, because each grant and renewal needs a recent one.

var errStranded = errors.New("a new server has taken over, and the lock had too little time left to go on there: " +
	"other clients might still find it free on the old one (use a longer TTL, or WithFailoverDelay if the address moves quickly)")

// succession is what the pool knows of the masters to which its address has led. Pool.mu guards it.
type succession struct {
	tenure connpolicy.Tenure
	since  time.Duration // The address has led to the server of that tenure by this time.

	// reliesUntil is when the locks end at the latest that this pool has got or renewed on any master.
	reliesUntil time.Duration

	// demoted is a server that has been seen as a replica, and not as a master since. It is 0 if there is none.
	demoted uint64
}

// noteServerLocked takes in what the newest connection to the server of l has shown.
func (p *Pool) noteServerLocked(l *link) {
	s := l.latest.Load()
	p.warnOfEvictionLocked(s.Eviction())

	m, tenure := &p.succession, s.Tenure()
	if tenure != m.tenure {
		isBack := !s.Replica() && p.turns.reach(tenure)
		m.tenure, m.since = tenure, p.config.Clock.Elapsed()

		// This master has missed what the other has granted and renewed. It cannot tell that by itself
		// if slow clients have kept it busy.
		if isBack && m.since < m.reliesUntil && p.noticesTurns(l) {
			p.askRoleLocked(l, true, func(scripts.Role) {})
		}
	}

	switch {
	case s.Replica():
		m.demoted = tenure.Server
	case m.demoted == tenure.Server:
		m.demoted = 0
	}
}

// promotionPause returns what a promotion adds to the pause of a server, or 0 if the node does not allow for one.
func (s *settings) promotionPause(server *dial.Server) time.Duration {
	if server.Witnesses() != dial.NoWitnesses {
		return 0
	}
	return s.config.Hooks.PromotionPause
}

// longerPauseLocked returns what its own promotion adds to the pause of the server in use, for a call with that
// [Call.Covered].
func (p *Pool) longerPauseLocked(now, covered time.Duration) time.Duration {
	if p.link == nil || !p.link.latest.Load().Promoted() {
		return 0
	}

	// Once the pool has known the master for longer than such a pause, with a quarter for drift, the
	// promotion cannot be the cause of one.
	longer := p.promotionPause(p.link.Server)
	if now-p.succession.since > (p.guard(covered).Pause+longer)*5/4 {
		return 0
	}
	return longer
}

// strandedLocked returns why a held lock must not go on from its promise to the server in use, or nil if it may.
// The old master misses the renewals here, and would drop the key while others can still get the lock there.
func (p *Pool) strandedLocked(c *Call, now time.Duration) error {
	s, m := p.link.latest.Load(), &p.succession
	if c.From == nil || c.From.Tenure == s.Tenure() || p.config.FailoverGuard == 0 || s.Exempt() {
		return nil
	}
	if m.demoted != 0 && m.demoted == c.From.Tenure.Server {
		return nil // The old master grants nothing.
	}

	headroom := connpolicy.Headroom(!c.OnTime, s.Promoted() && p.promotionPause(s) > 0)
	reachedAt := m.since
	if s.Witnesses() != dial.NoWitnesses {
		reachedAt = now // They may have named this server long after the pool has connected.
	}

	switch {
	case headroom == 0:
		return nil
	case s.Replica():
		return refusal.Transient(errToReplica) // Its time as a master can begin at any later moment.
	case c.From.Until < reachedAt+headroom:
		return errStranded
	}
	return nil
}
