package dial

import (
	"hash/fnv"
	"io"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// This file reads how a server has become the master, and whether another can take its place.

// lineage is what INFO has shown of a server's replication.
type lineage struct {
	replica    bool
	promoted   bool
	replicated bool   // It has a replica, or has lately had one or been one.
	history    string // history is the replication id of a master.
}

func lineageIn(fields info.Fields) lineage {
	l := lineage{replica: fields["role"] == "slave", promoted: fields.Promoted()}
	if !l.replica {
		l.history = fields["master_replid"]
	}

	replicas, _ := fields.Int("connected_slaves")
	l.replicated = replicas > 0 || fields["repl_backlog_active"] == "1"
	return l
}

// Promoted reports whether the server may have replaced a master; see [info.Fields.Promoted].
func (s *Server) Promoted() bool { return s.promoted }

// Tenure returns the server's time as a master.
func (s *Server) Tenure() connpolicy.Tenure { return s.tenure }

// History returns the replication id of a master.
func (s *Server) History() string { return s.history }

// findTenure must follow [Dialer.startGuard], which finds the id that stands in for a hidden run id. The
// replication id of any other master counts only after a promotion, because a first replica changes it too.
func (s *Server) findTenure() connpolicy.Tenure {
	t := connpolicy.Tenure{Server: s.identity.Server}
	switch {
	case s.promoted:
		t.History = hash(s.history)
	case t.Server == 0:
		t.History = hash(s.replicationID)
	}
	return t
}

func hash(id string) uint64 {
	h := fnv.New64a()
	_, _ = io.WriteString(h, id) // A hash accepts every write.
	return h.Sum64()
}

// ExpectSuccessor returns a call that is safe even if a proxy gives its connection to this server's promoted
// replica. The successor refuses a renewal, and pauses for longer. With isOwn, this server's own pause is longer too.
func (s *Server) ExpectSuccessor(c *scripts.Call, longer time.Duration, isOwn bool) *scripts.Call {
	if (!s.replicated && !s.promoted) || s.Witnesses() != NoWitnesses {
		return c
	}

	c = c.NotAfter(s.history)
	switch {
	case longer > 0 && isOwn:
		return c.AfterPromotion(longer, "")
	case longer > 0 && s.history != "":
		return c.AfterPromotion(longer, s.history)
	}
	return c
}

// tellMaster runs [scripts.Guard.Returned] on a master that a replica can replace. It is skipped if this pool
// has done so a moment ago, since no silence can have followed. Most proofs therefore stay one round trip.
func (d *Dialer) tellMaster(o *opening, now time.Duration) error {
	if !o.replicated || o.replica || o.Witnesses() != NoWitnesses || now < o.tellAt {
		return nil
	}

	o.tellAt = now + d.config.Absence/3
	_, err := o.run(d.config.Guard.Returned(d.config.Absence))
	if refusal.IsReply(err) {
		return nil // A server that refuses this may still renew and release.
	}
	return err
}
