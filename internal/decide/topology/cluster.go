package topology

import (
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/slots"
)

// Why a server carries no locks of a cluster.
var (
	errPlain     = errors.New("the server is not a member of the cluster: it does not run in cluster mode")
	errNoSlots   = errors.New("the server is not a member of the cluster: it knows no slots")
	errStranger  = errors.New("the server belongs to another cluster")
	errHidesMap  = errors.New("the server does not show that it is a member of the cluster: allow +cluster|slots")
	errUndecided = errors.New("the listed addresses lead to different clusters")
)

// Troubled reports whether the server at an endpoint fails, or has last refused in a way that suggests
// an outdated view of the cluster.
type Troubled func(endpoint string) bool

// Cluster is what is known of the Redis Cluster to which the listed addresses lead, if they do.
type Cluster struct {
	listed []string
	nodeAt map[string]string // the node id that a listed address has last shown

	generation int
	clustered  bool      // a server has shown that it runs in cluster mode
	current    slots.Map // empty until one has shown a map
	members    members   // of current
	origin     string    // the address at which the cluster was found
	sole       string    // the only master that was ever seen, for which the first listed address stands in
	source     string    // who has given the latest map
	redirects  []string  // where members have sent us, while there is no map

	lastVoters []string // the endpoints of the majority in the latest [Election] that had one

	turn           int // rotates the witnesses
	censusAt       time.Duration
	causedCensusAt map[string]time.Duration // when the server at an endpoint has last caused a census
}

// NewCluster returns a cluster of which only the listed addresses are known. There is at least one.
func NewCluster(listed []string) *Cluster {
	return &Cluster{listed: listed, nodeAt: map[string]string{}, causedCensusAt: map[string]time.Duration{}}
}

// members is the identities of the servers in a map.
type members map[string]bool

func membersOf(m slots.Map) members {
	all := members{}
	for _, r := range m.Ranges {
		for _, member := range r.Members {
			if !info.IsID(member.ID) {
				all[member.Endpoint] = true
			} else {
				all[member.ID] = true
			}
		}
	}
	return all
}

func (m members) sharedWith(other members) (n int) {
	for id := range m {
		if other[id] {
			n++
		}
	}
	return n
}

// mostlyIn reports whether other has most of m. One common member would not do, because a server
// keeps its id when it is removed and joins another cluster.
func (m members) mostlyIn(other members) bool { return 2*m.sharedWith(other) > len(m) }

func (c *Cluster) known() bool { return len(c.members) > 0 }

func (c *Cluster) lists(endpoint string) bool { return slices.Contains(c.listed, endpoint) }

// Generation grows whenever the addresses come to lead to another cluster, or to none any more.
func (c *Cluster) Generation() int { return c.generation }

// Clustered reports whether the addresses are known to lead to a cluster.
func (c *Cluster) Clustered() bool { return c.clustered }

// Map returns the map to route by. The caller must not change it.
func (c *Cluster) Map() slots.Map { return c.current }

// MasterOf returns the endpoint that gets the commands for a range of the map. A cluster of one
// shard stays on the listed address for as long as its master does: behind a tunnel or a mapped
// port, the address that it announces cannot be reached.
func (c *Cluster) MasterOf(r slots.Range) string { return c.Routed(r.Members[0].Endpoint) }

// Routed is [Cluster.MasterOf] for the master that announces an endpoint.
func (c *Cluster) Routed(announced string) string {
	if announced == c.sole && c.sole != "" {
		return c.listed[0]
	}
	return announced
}

func (c *Cluster) masters() (endpoints []string) {
	seen := map[string]bool{}
	for _, r := range c.current.Ranges {
		if endpoint := c.MasterOf(r); !seen[endpoint] {
			seen[endpoint], endpoints = true, append(endpoints, endpoint)
		}
	}
	return endpoints
}

// Judge returns an error unless the server at an endpoint may carry locks.
func (c *Cluster) Judge(endpoint string, s Server) error {
	switch {
	case !c.known() && s.hasMap() && len(c.listed) > 1 && c.lists(endpoint):
		return errUndecided
	case !c.known() && (s.Clustered || !c.clustered || c.listsOnly(endpoint)):
		return nil
	case !s.Clustered:
		return errPlain
	case s.HidesMap:
		return errHidesMap
	case !s.hasMap():
		return errNoSlots
	case !c.members.mostlyIn(membersOf(s.Map)):
		return errStranger
	}
	return nil
}

func (c *Cluster) listsOnly(endpoint string) bool {
	return len(c.listed) == 1 && c.listed[0] == endpoint
}

// Admit judges the server of a new connection, and learns from it. It takes its map only if there
// is none yet, as a server that was just out of reach is the likeliest to have an old one.
func (c *Cluster) Admit(endpoint string, s Server, now time.Duration) error {
	c.noteNode(endpoint, s)
	err := c.Judge(endpoint, s)
	if err == nil && !c.known() && (s.hasMap() || s.Clustered != c.clustered) {
		c.replace(endpoint, s, now)
	}
	return err
}

// Update judges a server that was asked for its map, and routes by that map from now on.
func (c *Cluster) Update(endpoint string, s Server, now time.Duration, troubled Troubled) error {
	switch err := c.Judge(endpoint, s); {
	case err != nil:
		return err
	case !s.hasMap():
		return errNoSlots
	case c.known():
		c.update(endpoint, s.Map, troubled)
	default:
		c.replace(endpoint, s, now)
	}
	return nil
}

// Redirected notes that a member has named the owner of a slot, and another than we had.
func (c *Cluster) Redirected(to string) {
	c.sole = ""
	if !c.known() && len(c.redirects) < maxWitnesses {
		c.redirects = appendNew(c.redirects, to)
	}
}

func (c *Cluster) noteNode(endpoint string, s Server) {
	if c.lists(endpoint) {
		c.nodeAt[endpoint] = s.NodeID
	}
}

// replace makes the cluster of s ours, or none if s belongs to none.
func (c *Cluster) replace(from string, s Server, now time.Duration) {
	if c.known() || c.clustered && !s.Clustered {
		c.generation++
		c.redirects = nil
	}

	c.clustered, c.origin, c.censusAt, c.sole = s.Clustered, from, now, ""
	if s.hasMap() && from == c.listed[0] && len(c.redirects) == 0 {
		c.sole = s.Map.Ranges[0].Members[0].Endpoint
	}
	c.update(from, s.Map, func(string) bool { return false })
}

func (c *Cluster) update(from string, m slots.Map, troubled Troubled) {
	otherMaster := func(r slots.Range) bool { return r.Members[0].Endpoint != c.sole }
	if slices.ContainsFunc(m.Ranges, otherMaster) || from != c.listed[0] && troubled(c.listed[0]) {
		c.sole = ""
	}
	c.current, c.members, c.source = m, membersOf(m), from
}

// Contact returns a server that is not in trouble, if there is one. It will redirect to the owner of a slot.
func (c *Cluster) Contact(troubled Troubled) string { return c.firstFit(c.masters(), troubled) }

// Source returns the server to ask for the map next.
func (c *Cluster) Source(troubled Troubled) string {
	c.turn++
	return c.firstFit(rotated(c.masters(), c.turn), troubled)
}

func (c *Cluster) firstFit(masters []string, troubled Troubled) string {
	for _, endpoint := range slices.Concat(masters, []string{c.source, c.listed[0]}, c.redirects, c.announced(), c.listed) {
		if endpoint != "" && !troubled(endpoint) {
			return endpoint
		}
	}
	return c.listed[0]
}

// announced returns the endpoints of all members, each once.
func (c *Cluster) announced() (endpoints []string) {
	for _, r := range c.current.Ranges {
		for _, member := range r.Members {
			endpoints = append(endpoints, member.Endpoint)
		}
	}
	slices.Sort(endpoints)
	return slices.Compact(endpoints)
}

func rotated(list []string, by int) []string {
	by %= max(len(list), 1)
	return slices.Concat(list[by:], list[:by])
}

// Ways returns the addresses at which to look for the server that is listed or announced as endpoint.
func (c *Cluster) Ways(endpoint string) (ways []Way) {
	member := c.current.MemberAt(endpoint)
	detour := func(via string) {
		if !c.lists(endpoint) && via != endpoint && !slices.ContainsFunc(ways, func(w Way) bool { return w.Endpoint == via }) {
			way := wayTo(via, member.Alias, c.listed)
			way.NodeID = member.ID
			ways = append(ways, way)
		}
	}

	for _, listed := range c.listed {
		if member.ID != "" && c.nodeAt[listed] == member.ID && hostOf(listed) != "" {
			detour(listed)
		}
	}
	detour(seenFrom(c.origin, endpoint))
	return append(ways, wayTo(endpoint, member.Alias, c.listed))
}
