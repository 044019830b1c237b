package topology

import (
	"errors"
	"slices"
	"time"
)

var (
	errOtherSentinel = errors.New("an announced address leads to a Sentinel of another group")
	errAnonymous     = errors.New("a Sentinel that the URL does not list must tell who it is: allow SENTINEL MYID, or list all")
)

// A Poll asks the Sentinels once for their master. Call [Poll.Next] at the start, after each
// [Poll.Add], and at the time that it names.
type Poll struct {
	group     *Group
	asked     []string
	answers   map[string]Report
	announced []Peer        // in the answers, and those remembered ones that have been asked
	deadline  time.Duration // of the patience, which starts again with the first nomination
	nominated bool          // an informed Sentinel has named a master

	// Only these Sentinels are asked, until they have answered or it is widenAt. Then it is nil.
	first   []string
	widenAt time.Duration
}

// A Step is what the caller of a poll does next.
type Step struct {
	Ask    []string      // further Sentinels
	WakeAt time.Duration // when to call Next if no answer comes first; 0: there is no such time
	Done   bool          // [Poll.Result] is final
}

// askAllEvery is how often a poll asks all Sentinels although a majority would do. That keeps the
// connections to the others ready, and lets the quickest make the next majority.
const askAllEvery = 20 * time.Second

// Poll begins a poll.
func (g *Group) Poll(now time.Duration) *Poll {
	if g.lastMajority == nil || now >= g.askedAllAt+askAllEvery {
		g.lastMajority, g.askedAllAt = nil, now
	}
	return &Poll{group: g, answers: map[string]Report{}, deadline: now + g.patience, first: g.lastMajority, widenAt: now + g.patience/2}
}

// Add takes the answer from an endpoint. One that comes after the end still tells the group who is there.
func (p *Poll) Add(endpoint string, r Report, now time.Duration) {
	if r.Err == nil && !p.group.lists(endpoint) {
		switch {
		case r.ID == "" && r.Process == "":
			r = Report{Err: errAnonymous, Permanent: true}
		case r.ID != "" && !slices.ContainsFunc(p.announced, func(peer Peer) bool { return peer.ID == r.ID }):
			r = Report{Err: errOtherSentinel}
		}
	}

	r.Master.located = seenFrom(endpoint, r.Master.Endpoint)
	p.answers[endpoint] = r
	for _, peer := range r.Peers {
		p.announced = appendPeers(p.announced, Peer{peer.ID, seenFrom(endpoint, peer.Endpoint)}, peer)
	}

	if r.Informed() && !p.nominated {
		p.nominated, p.deadline = true, now+p.group.patience
	}

	p.group.remember(p.announced)
	p.group.note(endpoint, r)
}

// Next says whom to ask, or that the poll is over.
func (p *Poll) Next(now time.Duration) Step {
	g, count := p.group, p.count()
	if m, agreed := count.majority(); agreed {
		g.keepOnly(slices.DeleteFunc(slices.Clone(g.peers), func(peer Peer) bool { return !slices.Contains(p.announced, peer) }))
		if g.lastMajority = p.listedSupporters(m); len(g.lastMajority) < count.needed {
			g.lastMajority = nil
		}
		return Step{Done: true}
	}

	if p.first != nil {
		if now < p.widenAt && (len(p.asked) == 0 || len(p.pending()) > 0) {
			return Step{Ask: p.unasked(p.first), WakeAt: p.widenAt}
		}
		p.first, g.lastMajority, p.deadline = nil, nil, now+g.patience
	}

	step, overdue := Step{Ask: p.unasked(g.listed)}, now >= p.deadline
	if !p.nominated && (overdue || len(p.pending()) == 0) {
		p.announced = appendPeers(p.announced, g.peers...)
	}
	if !p.nominated || g.listedInReach() < count.size {
		step.Ask = append(step.Ask, p.unasked(p.leads())...)
	}

	// An announced address that has failed before may be out of reach for good, as behind NAT.
	awaited := slices.ContainsFunc(p.pending(), func(endpoint string) bool { return g.lists(endpoint) || !g.failed[endpoint] })
	_, named := count.newest()
	step.Done = len(p.pending()) == 0 || named && !g.guarded && (overdue || !awaited)
	if !overdue {
		step.WakeAt = p.deadline
	}
	return step
}

// listedSupporters returns the listed endpoints that have named a master.
func (p *Poll) listedSupporters(m Master) []string {
	return slices.DeleteFunc(slices.Clone(p.group.listed), func(endpoint string) bool {
		r, answered := p.answers[endpoint]
		return !answered || r.Err != nil || !slices.Contains(m.nominations, r.Master)
	})
}

// leads returns the announced endpoints that may bring another vote.
func (p *Poll) leads() (endpoints []string) {
	for _, peer := range p.announced {
		if !p.nominated || !p.group.reachedElsewhere(peer) {
			endpoints = append(endpoints, peer.Endpoint)
		}
	}
	return endpoints
}

// unasked returns those of the endpoints that have not been asked, and counts them as asked.
func (p *Poll) unasked(endpoints []string) []string {
	before := len(p.asked)
	for _, endpoint := range endpoints {
		if len(p.asked) < len(p.group.listed)+maxWitnesses {
			p.asked = appendNew(p.asked, endpoint)
		}
	}
	return slices.Clone(p.asked[before:])
}

func (p *Poll) pending() []string {
	return slices.DeleteFunc(slices.Clone(p.asked), func(endpoint string) bool {
		_, answered := p.answers[endpoint]
		return answered
	})
}

// Result returns the master by the answers so far, or a [*NoMasterError].
func (p *Poll) Result() (Master, error) {
	count := p.count()
	if m, agreed := count.majority(); agreed {
		return m, nil
	}
	if m, named := count.newest(); named && !p.group.guarded {
		return m, nil
	}
	return Master{}, p.failure(count)
}
