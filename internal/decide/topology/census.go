package topology

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// censusMembers is how many members a census asks beside the listed addresses.
	censusMembers = 5
	// troubleCensusEvery is the time between censuses while a master fails, or a stranger that owns
	// no slots keeps answering at a listed address.
	troubleCensusEvery = 5 * time.Second
	// nameCensusEvery is the time between censuses that only look whether a listed name has moved.
	nameCensusEvery = 30 * time.Second
)

// Progress is how long a census has waited for its witnesses.
type Progress uint8

// A census that cannot be concluded at one stage may be at the next.
const (
	Prompt   Progress = iota + 1 // long enough for witnesses that are as quick as the others
	Overdue                      // so long that callers would soon time out
	Complete                     // each witness has answered or failed
)

// A Census asks the listed addresses and some members which cluster they belong to.
type Census struct {
	// Witnesses are the endpoints to ask.
	Witnesses []string

	cluster *Cluster
	answers map[string]memberReply
	left    members // those of ours that have answered as servers without slots
}

type memberReply struct {
	Server
	from    string
	members members
}

// NeedsCensusFor reports whether a census should come before the server of a new connection is judged.
func (c *Cluster) NeedsCensusFor(endpoint string, s Server, now time.Duration) bool {
	if !c.known() {
		return len(c.listed) > 1 && !s.HidesMap
	}
	last, caused := c.causedCensusAt[endpoint]
	return c.Judge(endpoint, s) != nil && (!caused || now >= last+troubleCensusEvery || slices.Contains(c.masters(), endpoint))
}

// CensusDue reports whether a cluster that is in use needs a census without a particular cause.
func (c *Cluster) CensusDue(now time.Duration, troubled Troubled) bool {
	named := func(endpoint string) bool { return isName(hostOf(endpoint)) }
	return c.known() && now >= c.censusAt+troubleCensusEvery &&
		(slices.ContainsFunc(c.masters(), troubled) || now >= c.censusAt+nameCensusEvery && slices.ContainsFunc(c.listed, named))
}

// Census begins a census. It asks members in trouble last, since they are the least likely to answer.
func (c *Cluster) Census(now time.Duration, troubled Troubled) *Census {
	c.censusAt, c.turn = now, c.turn+1

	var fit, unfit []string
	for _, endpoint := range rotated(c.announced(), c.turn) {
		switch {
		case c.lists(endpoint):
		case troubled(endpoint):
			unfit = append(unfit, endpoint)
		default:
			fit = append(fit, endpoint)
		}
	}

	others := append(fit, unfit...)
	witnesses := slices.Concat(c.voters(), others[:min(len(others), censusMembers)])
	return &Census{Witnesses: witnesses, cluster: c, answers: map[string]memberReply{}, left: members{}}
}

func (c *Cluster) voters() []string { return c.listed[:min(len(c.listed), maxWitnesses)] }

// Add takes the answer of the server at an endpoint, which need not be one of the witnesses.
func (s *Census) Add(endpoint string, server Server) {
	c := s.cluster
	c.noteNode(endpoint, server)

	maps.DeleteFunc(c.causedCensusAt, func(_ string, at time.Duration) bool { return c.censusAt >= at+troubleCensusEvery })
	if c.known() && c.Judge(endpoint, server) != nil {
		c.causedCensusAt[endpoint] = c.censusAt
	}

	if server.Clustered && !server.hasMap() && !server.HidesMap {
		for _, id := range []string{server.NodeID, c.current.MemberAt(endpoint).ID} {
			if c.members[id] {
				s.left[id] = true
			}
		}
	}

	// With several addresses, independent servers that stood in for each other would each grant the lock.
	if server.hasMap() || !server.Clustered && !server.HidesMap && c.listsOnly(endpoint) {
		s.answers[endpoint] = memberReply{server, endpoint, membersOf(server.Map)}
	}
}

// Conclude updates the cluster if the answers so far allow that, and reports whether they did.
func (s *Census) Conclude(progress Progress, troubled Troubled) bool {
	c := s.cluster
	elected, votes := s.elect()
	majority := votes > len(c.voters())/2

	heir, hasHeir := s.heir(troubled)
	ours := c.members.mostlyIn(heir.members)
	foreign := majority && c.members.sharedWith(elected.members) == 0

	switch {
	case !c.known() && (majority || votes > 0 && progress >= Overdue),
		foreign && (s.byName(elected) || !hasHeir && progress == Complete):
		c.replace(elected.from, elected.Server, c.censusAt)
	case ours && (majority || progress >= Overdue):
		if slices.ContainsFunc(c.masters(), troubled) { // Otherwise the masters know best.
			c.update(heir.from, heir.Map, troubled)
		}
	case hasHeir && progress == Complete:
		c.update(heir.from, heir.Map, troubled)
	default:
		return false
	}
	return true
}

// supporters returns the listed addresses that lead to the cluster of t.
func (s *Census) supporters(t memberReply) []string {
	return slices.DeleteFunc(slices.Clone(s.cluster.voters()), func(endpoint string) bool {
		other, answered := s.answers[endpoint]
		return !answered || endpoint != t.from && !t.members.mostlyIn(other.members)
	})
}

func (s *Census) byName(t memberReply) bool {
	return slices.ContainsFunc(s.supporters(t), func(endpoint string) bool {
		return isName(hostOf(endpoint)) && !isLoopback(hostOf(endpoint))
	})
}

// inOrder returns the answers in an order that does not depend on their arrival, listed ones first.
func (s *Census) inOrder() (all []memberReply) {
	for _, t := range s.answers {
		all = append(all, t)
	}
	rank := func(t memberReply) uint { return uint(slices.Index(s.cluster.listed, t.from)) } // -1 sorts last
	slices.SortFunc(all, func(a, b memberReply) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.from, b.from)) })
	return all
}

// elect returns the cluster to which most listed addresses lead. After a tie it has no votes.
func (s *Census) elect() (best memberReply, votes int) {
	tied := false
	for _, t := range s.inOrder() {
		switch n := len(s.supporters(t)); {
		case n > votes:
			best, votes, tied = t, n, false
		case n == votes && best.members.sharedWith(t.members) == 0:
			tied = true
		}
	}

	if tied {
		return memberReply{}, 0
	}
	return best, votes
}

// heir returns the map that continues ours best. One that has less than half of the members that
// have not been reset needs a listed address, or it may be that of a server which has left.
func (s *Census) heir(troubled Troubled) (best memberReply, ok bool) {
	type merit struct{ ours, healthy, shared int }
	var most merit
	known := s.cluster.members
	for _, t := range s.inOrder() {
		m := merit{shared: known.sharedWith(t.members)}
		if m.shared == 0 || 2*m.shared < len(known)-len(s.left) && len(s.supporters(t)) == 0 {
			continue
		}

		if known.mostlyIn(t.members) {
			m.ours = 1
			for _, r := range t.Map.Ranges {
				if !troubled(r.Members[0].Endpoint) {
					m.healthy += r.Last - r.First + 1
				}
			}
		}

		if cmp.Or(m.ours-most.ours, m.healthy-most.healthy, m.shared-most.shared) > 0 {
			best, most, ok = t, m, true
		}
	}
	return best, ok
}
