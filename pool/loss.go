package pool

import (
	"time"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/pool/internal/dial"
)

// A pause says that a server may have lost keys, but not when. If the server has granted this pool a lock
// before, the loss came after that. A scheduled job needs this date.

// losses dates the latest loss of keys. Pool.mu guards it.
type losses struct {
	// These describe the latest grant. grantedAt is when it was sent, or 0 if there was none.
	grantedAt time.Duration
	tenure    connpolicy.Tenure
	history   string
	epoch     uint64

	paused  bool // A pause has begun since that grant.
	evicted bool // An eviction is among its causes.

	// outdated is what the newest connection had shown before that pause, if a newer one will follow.
	outdated *dial.Server

	earlier time.Duration // earlier is what after had returned when that grant came.
}

// granted notes that the server has granted a lock, for a call that was sent at some time.
func (s *losses) granted(server *dial.Server, epoch uint64, sentAt time.Duration) {
	s.outdated = nil
	*s = losses{grantedAt: max(sentAt, 1), tenure: server.Tenure(), history: server.History(), epoch: epoch, earlier: s.after(server, epoch)}
}

// notePause takes a pause that began at some time. An old one can still refuse a call with a long TTL.
func (s *losses) notePause(began time.Duration, evicted bool, outdated *dial.Server) {
	if began <= s.grantedAt-connpolicy.ProofLasts {
		return
	}

	if !s.paused {
		s.paused, s.outdated = true, outdated
	}
	s.evicted = s.evicted || evicted
}

// after returns a time after which keys may have been lost, or 0 if the pool knows of none.
func (s *losses) after(server *dial.Server, epoch uint64) time.Duration {
	// A first replica or a backup gives a master a new replication id, and a slot that arrives can raise its epoch. Either
	// begins a pause, but loses nothing.
	mayBeRenamed := server == s.outdated || server.History() != s.history || epoch != s.epoch
	if server.Tenure() != s.tenure || s.evicted || (s.paused && !mayBeRenamed) {
		return s.grantedAt
	}
	return s.earlier
}
