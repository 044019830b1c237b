package accident

import (
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// headStart is by how much a near Sentinel is closer than the others. It is far below the clients'
// timeouts, so it changes only the order of the answers.
const headStart = 20 * time.Millisecond

// partitions returns the accidents that need the setup [Network].
func partitions() []Accident {
	inStep := (*Rig).catchUp
	return []Accident{
		{"master is cut off with a Sentinel and the holder", inStep, func(r *Rig) {
			cutOffMaster(r)
			r.elect(r.majority())
		}, divided},
		{"master is cut off with a Sentinel and the holder, and that Sentinel is reset", inStep, func(r *Rig) {
			cutOffMaster(r)
			r.reset(r.sentinels[holderView])
			r.elect(r.majority())
		}, divided},
		{"only the rivals' nearest Sentinel knows of a failover", inStep, failOverInMinority, divided},
		{"only the rivals' nearest Sentinel knows of a failover, and it is reset", inStep, func(r *Rig) {
			failOverInMinority(r)
			r.reset(r.sentinels[rivalView])
		}, blocked},
		{"holder is cut off from all Sentinels during a failover", inStep, func(r *Rig) {
			r.network.Cut(r.side(holderView), parties(r.sentinels...))
			r.switchOver()
		}, divided},
		{"holder is cut off from the master", inStep, func(r *Rig) {
			r.network.Cut(r.side(holderView), parties(r.master))
		}, divided},
		{"rivals are cut off from all Sentinels during a failover", inStep, func(r *Rig) {
			r.network.Cut(r.side(rivalView), parties(r.sentinels...))
			r.switchOver()
		}, blocked},
		{"old master's address leads to an empty Redis, and a Sentinel still names it", inStep, reuseAddress, divided},
	}
}

// cutOffMaster leaves the master, the holder and the holder's Sentinel to themselves.
func cutOffMaster(r *Rig) {
	r.network.Cut(r.side(holderView, r.master, r.sentinels[holderView]), r.side(rivalView, append(r.majority(), r.replica)...))
}

// failOverInMinority orders a failover at a site that has only the replica and one Sentinel. The
// holder is at the other site. The rivals reach both, and hear the lone Sentinel first.
func failOverInMinority(r *Rig) {
	lone := r.sentinels[rivalView]
	others := []*servers.Server{r.sentinels[holderView], r.sentinels[unlisted]}
	r.network.Cut(parties(r.replica, lone), r.side(holderView, append(others, r.master)...))
	r.network.Slow(r.side(rivalView), parties(others...), headStart)
	r.order([]*servers.Server{lone})
}

// reuseAddress cuts the address off from the majority, which would otherwise make the stranger a
// replica. All clients reach all servers, and the holder hears the stale Sentinel first.
func reuseAddress(r *Rig) {
	r.network.Cut(parties(r.master, r.sentinels[holderView]), parties(append(r.majority(), r.replica)...))
	r.network.Slow(r.side(holderView), parties(r.majority()...), headStart)
	r.step(r.master.Kill)
	r.elect(r.majority())
	r.step(func() error { return r.replica.Reinstall() })
}

// majority returns all Sentinels but the holder's.
func (r *Rig) majority() []*servers.Server {
	return []*servers.Server{r.sentinels[rivalView], r.sentinels[unlisted]}
}

// side returns the clients of a view together with the given servers.
func (r *Rig) side(v view, with ...*servers.Server) []*proxy.Party {
	return append(parties(with...), r.clients[v])
}

func parties(members ...*servers.Server) (all []*proxy.Party) {
	for _, s := range members {
		all = append(all, s.Party())
	}
	return all
}
