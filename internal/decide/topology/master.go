package topology

import (
	"fmt"
	"slices"
	"time"
)

// A Nomination is what one Sentinel says of the master.
type Nomination struct {
	Endpoint string
	Epoch    uint64        // grows with each failover
	RunID    string        // empty for a moment after a failover, and old after a restart
	RunIDAge time.Duration // since the Sentinel has read it

	located string // the endpoint as seen from here
}

// sameServer takes one loopback address from Sentinels with different hosts for one server, unless
// their run ids or epochs differ: the hosts may be names of one machine.
func (c Nomination) sameServer(other Nomination) bool {
	if c.RunID != "" && other.RunID != "" {
		return c.RunID == other.RunID || c.located == other.located
	}
	return c.located == other.located || c.Endpoint == other.Endpoint && c.Epoch == other.Epoch
}

// Master is the result of a [Poll].
type Master struct {
	nominations []Nomination // that agree
	majority    bool
}

// Ways returns the addresses under which the Sentinels know the master.
func (m Master) Ways() []Way {
	var located, local []string
	for _, c := range m.nominations {
		located = appendNew(located, c.located)
		local = appendNew(local, c.Endpoint)
	}
	slices.Sort(located)
	if len(local) == 1 {
		located = appendNew(located, local[0])
	}

	ways := make([]Way, len(located))
	for i, endpoint := range located {
		ways[i].Endpoint = endpoint
	}
	return ways
}

// Epoch returns the highest config epoch in the nominations. Under the failover guard, all have the same.
// It grows with each failover, even with one that returns to a master that was never demoted.
func (m Master) Epoch() (highest uint64) {
	for _, c := range m.nominations {
		highest = max(highest, c.Epoch)
	}
	return highest
}

func (m Master) is(s Server) bool {
	return s.RunID != "" && slices.ContainsFunc(m.nominations, func(c Nomination) bool { return c.RunID == s.RunID })
}

// Vouches reports whether a majority has named the very server s, so that a new connection would
// lead there, too. A host name does not do: it may move to a new server while the Sentinels still
// show the run id of the old one.
func (m Master) Vouches(s Server) bool {
	inexact := func(c Nomination) bool { return c.RunID != s.RunID || isName(hostOf(c.Endpoint)) }
	return m.majority && s.RunID != "" && !slices.ContainsFunc(m.nominations, inexact)
}

// Admit returns an error if the master's address has led to another server than the Sentinels see.
func (m Master) Admit(s Server) error {
	const rounding = 2 * time.Second // An uptime is the difference of two times in whole seconds.
	contradicts := func(c Nomination) bool { return c.RunID != "" && s.Uptime > c.RunIDAge+rounding }
	if i := slices.IndexFunc(m.nominations, contradicts); i >= 0 && s.RunID != "" && !m.is(s) {
		return fmt.Errorf("the Sentinels name %s, but from here that address leads to another server than their master", m.nominations[i].Endpoint)
	}
	return nil
}

// Replaces reports whether a connection should leave the server s, which it has reached as the
// master old. A minority is believed only if it knows of a later failover. A majority may have a
// lower epoch, because epochs start over when a group is set up anew.
func (m Master) Replaces(old Master, s Server) bool {
	sameAsOld := func(c Nomination) bool { return slices.ContainsFunc(old.nominations, c.sameServer) }
	if m.is(s) || slices.ContainsFunc(m.nominations, sameAsOld) && m.Admit(s) == nil {
		return false
	}
	return m.majority || m.Epoch() > old.Epoch()
}
