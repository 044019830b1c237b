package pool

import (
	"time"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// newcomer is what the pool's connections have shown of when its server came into use. The restart guard
// adds that to the marker's pause, because some servers can have no marker or show no id, and one that
// gets its address back still has its own marker. Pool.mu guards it.
type newcomer struct {
	number    int64         // number counts the servers that the pool has used.
	startedAt time.Duration // startedAt is when the server has started, by its uptime.
	since     time.Duration // No other server is known to have had the address after this time.
	heardAt   time.Duration // heardAt is when the latest connection came into use, or was closed by its server.

	// knowsStart is false if the server hides its uptime, or is exempt from the guard.
	knowsStart bool
}

// connected notes that l has come into use after a connection to last, whose latest reply came at
// repliedAt. It reports whether the server may be another one.
func (n *newcomer) connected(l *link, last Identity, repliedAt time.Duration) bool {
	id, heardAt := l.Server.Identity(), max(repliedAt, n.heardAt)
	n.heardAt = l.since
	if id.Server != 0 && id.Server == last.Server {
		return false
	}

	// The uptime is the difference of two times in whole seconds, so the real one may be almost a second less.
	n.startedAt = l.since - max(0, id.Uptime-time.Second)
	n.knowsStart = id.Err == nil && !l.Server.Exempt()
	n.number++

	if n.number > 1 && n.startedAt < heardAt {
		// It ran beside its predecessor, which may have granted locks under this address until now. A
		// faulty clock that has jumped back must not shorten a pause that is under way.
		n.since = max(n.since, l.since)
	} else {
		n.since = n.startedAt
	}
	return true
}

// ownPauseLocked returns the pause that the pool has to tell the script of, for a call with that [Call.Covered].
func (p *Pool) ownPauseLocked(now, covered time.Duration) scripts.Pause {
	length := connpolicy.Quarantine(p.guards(covered).Restart)
	left := min(max(p.newcomer.since+length-now, 0), length)
	return scripts.Pause{Left: left, ID: scripts.PauseID(p.newcomer.number)}
}
