package topology

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// count is the votes of a poll.
type count struct {
	nominations []Nomination // one for each Sentinel that has answered
	size        int          // of the group
	needed      int          // votes for one master
	// byEpoch keeps apart the nominations for one server in different epochs. Another server may have been
	// the master between them, which matters to the failover guard.
	byEpoch bool
}

// count does not depend on the order in which the answers have come.
func (p *Poll) count() (c count) {
	voters, listed, ids := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, endpoint := range p.group.listed {
		listed[voterOf(endpoint, p.answers[endpoint])] = true
	}

	informed, quorum := false, 0
	for _, endpoint := range slices.Sorted(maps.Keys(p.answers)) {
		r := p.answers[endpoint]
		if r.Err != nil || p.isOutsider(r) {
			continue
		}
		if voter := voterOf(endpoint, r); !voters[voter] {
			voters[voter] = true
			c.nominations = append(c.nominations, r.Master)
		}

		ids[r.ID] = true
		for _, peer := range r.Peers {
			ids[peer.ID] = true
		}
		c.size, quorum = max(c.size, 1+r.Others), max(quorum, r.Quorum)
		informed = informed || r.Informed()
	}

	delete(ids, "")
	c.size = max(c.size, len(ids), len(listed), len(voters))
	c.needed, c.byEpoch = c.size/2+1, p.group.guarded
	if !informed {
		c.needed = max(c.needed, quorum)
	}
	return c
}

// isOutsider reports whether a Sentinel is not informed, and knows no majority of the group that an
// informed one shows. It may have lost its file, and then names the master of its first configuration.
// It counts as if it had not answered, which any Sentinel may fail to do.
func (p *Poll) isOutsider(r Report) bool {
	if r.Err != nil || r.Informed() {
		return false
	}
	for _, witness := range p.answers {
		if witness.Informed() && 1+r.Others <= (1+witness.Others)/2 {
			return true
		}
	}
	return false
}

// voterOf is the same for all addresses of a Sentinel, if that tells who it is.
func voterOf(endpoint string, r Report) string { return cmp.Or(r.ID, r.Process, endpoint) }

// supporters returns the master of a nomination, with all nominations that name the same server.
func (c count) supporters(nomination Nomination) Master {
	differs := func(other Nomination) bool {
		return !nomination.sameServer(other) || c.byEpoch && other.Epoch != nomination.Epoch
	}
	agreeing := slices.DeleteFunc(slices.Clone(c.nominations), differs)
	return Master{nominations: agreeing, majority: len(agreeing) >= c.needed}
}

func (c count) majority() (Master, bool) {
	for _, nomination := range c.nominations {
		if m := c.supporters(nomination); m.majority {
			return m, true
		}
	}
	return Master{}, false
}

// newest returns the master with the highest epoch and then the most votes, if there is only one.
func (c count) newest() (best Master, ok bool) {
	for _, nomination := range c.nominations {
		m := c.supporters(nomination)
		switch order := cmp.Or(cmp.Compare(m.Epoch(), best.Epoch()), len(m.nominations)-len(best.nominations)); {
		case order > 0:
			best, ok = m, true
		case order == 0 && !slices.Contains(best.nominations, nomination):
			ok = false
		}
	}
	return best, ok
}

// ErrNoAnswer is the cause of a [NoMasterError] if a witness has not answered in time.
var ErrNoAnswer = errors.New("no answer")

// NoMasterError says why a poll or an election has found no master.
type NoMasterError struct {
	// Permanent says that the Sentinels which refuse us for good are enough to prevent a result.
	Permanent bool

	text  string
	cause error // why a witness has not voted; nil if all have
}

func (e *NoMasterError) Error() string {
	if e.cause == nil {
		return e.text
	}
	return e.text + ": " + e.cause.Error()
}

func (e *NoMasterError) Unwrap() error { return e.cause }

func (p *Poll) failure(c count) error {
	var permanentErr, outage error
	permanent, votes := 0, 0
	for _, endpoint := range p.asked {
		switch r, answered := p.answers[endpoint]; {
		case r.Permanent:
			permanent, permanentErr = permanent+1, cmp.Or(permanentErr, r.Err)
		case !answered:
			outage = cmp.Or(outage, fmt.Errorf("%w from Sentinel %s", ErrNoAnswer, endpoint))
		default:
			outage = cmp.Or(outage, r.Err)
		}
	}

	for _, nomination := range c.nominations {
		votes = max(votes, len(c.supporters(nomination).nominations))
	}

	e, needed := &NoMasterError{cause: cmp.Or(permanentErr, outage)}, 1
	switch {
	case p.group.guarded:
		needed = c.needed
		e.text = fmt.Sprintf("%d of %d Sentinels named the same master, and the failover guard needs %d%s", votes, c.size, needed, p.advice(c))
	case votes == 0:
		e.text = "no Sentinel named the master"
	default:
		e.text = "the Sentinels name different masters: check that they watch the same group"
	}

	e.Permanent = permanent > 0 && c.size-permanent < needed && len(p.pending()) == 0 && (outage == nil || len(p.asked) <= c.size)
	return e
}

// advice explains a group that is not what the URL suggests.
func (p *Poll) advice(c count) string {
	c.byEpoch = false
	switch _, sameServer := c.majority(); {
	case sameServer:
		return " (they show different config epochs for it)"
	case c.needed > c.size/2+1:
		return " (they know fewer Sentinels than their quorum)"
	case slices.ContainsFunc(slices.Collect(maps.Values(p.answers)), p.isOutsider):
		return " (a Sentinel that is new, reset or has lost its file has no vote until it finds the others)"
	case c.size > len(p.asked):
		return " (list all Sentinels in the URL, or allow SENTINEL SENTINELS)"
	case c.size > len(p.group.listed):
		return " (Sentinels that the URL does not list count, too, and removed ones until SENTINEL RESET)"
	}
	return ""
}
