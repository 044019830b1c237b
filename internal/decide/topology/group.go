package topology

import (
	"cmp"
	"slices"
	"time"
)

// A Report is the answer of one Sentinel.
type Report struct {
	ID      string // by which its peers know it; empty before Redis 6.2, or if an ACL hides it
	Process string // its own run id, which stands in for a missing ID; may be empty, too
	Master  Nomination
	// MasterDown says that the Sentinel cannot reach that master. Its vote counts all the same.
	MasterDown bool
	Quorum     int
	Others     int    // how many other Sentinels it knows
	Peers      []Peer // these; empty if an ACL hides them

	Err       error // why there is no answer; the fields above are then zero
	Permanent bool  // Err lasts until a configuration is changed
}

// smallestGroup is the least number of Sentinels that Redis advises. One that knows so many is not
// taken for reset, because operators also set a quorum out of reach to suspend failovers.
const smallestGroup = 3

// Informed reports whether the Sentinel has answered, and knows enough others for its quorum. One that
// does not has just been started or reset.
func (r Report) Informed() bool { return r.Err == nil && 1+r.Others >= min(r.Quorum, smallestGroup) }

// A Peer is a Sentinel as another one announces it.
type Peer struct {
	ID       string
	Endpoint string // empty if it has no valid address
}

// Group is what is known of a group of Sentinels between polls. It only saves time and connections,
// and keeps the group in reach: no vote outlives its [Poll].
type Group struct {
	listed   []string
	guarded  bool
	patience time.Duration

	peers  []Peer            // that witnesses have announced, as seen from here
	idAt   map[string]string // who has given the latest answer from an endpoint, if it has told
	failed map[string]bool   // the latest question to an endpoint has failed

	lastMajority []string      // the listed Sentinels that have decided the latest poll; nil if they did not suffice
	askedAllAt   time.Duration // when the latest poll began that did not prefer them
}

// NewGroup returns the group of the listed Sentinels. Under the failover guard, nothing less than a
// majority counts. The patience is for how long a poll waits before it makes do with less.
func NewGroup(listed []string, guarded bool, patience time.Duration) *Group {
	return &Group{listed: listed, guarded: guarded, patience: patience, idAt: map[string]string{}, failed: map[string]bool{}}
}

// Way returns the way to a Sentinel that the URL does not list.
func (g *Group) Way(endpoint string) Way { return wayTo(endpoint, "", g.listed) }

// Needs reports whether a poll may ask the Sentinel at an endpoint, so that its connections are of use.
func (g *Group) Needs(endpoint string) bool {
	return g.lists(endpoint) || slices.ContainsFunc(g.peers, func(p Peer) bool { return p.Endpoint == endpoint && !g.reachedElsewhere(p) })
}

func (g *Group) lists(endpoint string) bool { return slices.Contains(g.listed, endpoint) }

// reachedElsewhere reports whether a peer has last answered at an address that we prefer.
func (g *Group) reachedElsewhere(peer Peer) bool {
	before := g.peers[:max(slices.Index(g.peers, peer), 0)]
	answeredAt := func(endpoint string) bool { return g.idAt[endpoint] == peer.ID }
	return slices.ContainsFunc(g.listed, answeredAt) ||
		slices.ContainsFunc(before, func(p Peer) bool { return p.ID == peer.ID && answeredAt(p.Endpoint) })
}

// listedInReach returns how many different Sentinels the URL may lead to.
func (g *Group) listedInReach() int {
	var different []string
	for _, endpoint := range g.listed {
		switch {
		case g.idAt[endpoint] != "":
			different = appendNew(different, g.idAt[endpoint])
		case !g.failed[endpoint]:
			different = append(different, endpoint)
		}
	}
	return len(different)
}

// note records whether and as whom an endpoint has answered.
func (g *Group) note(endpoint string, r Report) {
	if g.lists(endpoint) || slices.ContainsFunc(g.peers, func(p Peer) bool { return p.Endpoint == endpoint }) {
		g.idAt[endpoint], g.failed[endpoint] = cmp.Or(r.ID, r.Process), r.Err != nil
	}
}

// remember adds peers. If there are too many, the oldest go.
func (g *Group) remember(peers []Peer) {
	all := appendPeers(slices.Clone(g.peers), peers...)
	g.keepOnly(all[max(len(all)-2*maxWitnesses, 0):])
}

// keepOnly forgets all other peers.
func (g *Group) keepOnly(peers []Peer) {
	for _, old := range g.peers {
		if !g.lists(old.Endpoint) && !slices.ContainsFunc(peers, func(p Peer) bool { return p.Endpoint == old.Endpoint }) {
			delete(g.idAt, old.Endpoint)
			delete(g.failed, old.Endpoint)
		}
	}
	g.peers = peers
}

// appendPeers appends those that are new and have an address, up to a bound.
func appendPeers(list []Peer, peers ...Peer) []Peer {
	for _, p := range peers {
		if p.Endpoint != "" && p.ID != "" && len(list) < 4*maxWitnesses && !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}
