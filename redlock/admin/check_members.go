package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/topology"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/redlock/admin/internal/survey"
)

// crew is a node's roster, with the state of each entry. Its methods do no I/O.
type crew struct {
	survey.Roster
	node          string
	guarded       bool
	heedsEviction bool          // A guard pauses the node after an eviction.
	hasPeers      bool          // its list has other nodes
	leaving       bool          // Its list is the previous one of a move.
	longestTTL    time.Duration // that its clients have; 0 without a guard
	byDefault     bool          // Its list has the default guard.
	wayOut        string        // This says how to turn that guard off.
	ttlRemarks    string        // These end a fix that raises the TTL.
	members       []Member      // one for each entry
}

func newCrew(name string, r survey.Roster, guarded bool) *crew {
	c := &crew{Roster: r, node: name, guarded: guarded}
	roles := map[survey.Role]MemberRole{survey.AsMaster: RoleMaster, survey.AsReplica: RoleReplica, survey.AsSentinel: RoleSentinel}
	for i := range r.Entries {
		e := &r.Entries[i]
		state, seen := c.stateOf(e)
		if e.Err == nil && len(e.SuspectedBy) > 0 && (state == MemberUp || state == MemberUnknown) {
			state, seen = MemberSuspected, "replies here, but not to "+sentinels(e.SuspectedBy)
		}
		c.members = append(c.members, Member{Node: name, Addr: oneLine(e.Endpoint), Role: roles[e.Role], State: state, Seen: oneLine(seen)})
	}
	return c
}

func (c *crew) stateOf(e *survey.Entry) (state MemberState, seen string) {
	leading, _ := c.Leading()
	switch {
	case e.Err != nil:
		return c.stateOfSilent(e), strings.TrimPrefix(e.Err.Error(), "at "+e.Endpoint+": ")
	case e.Vote != "" && e.Vote != leading.Vote:
		return MemberDisagrees, fmt.Sprintf("names %s, but %s names %s", masters(e.Names), leading.Endpoint, masters(leading.Names))
	case isTilted(e):
		return MemberUp, "names " + masters(e.Names) + ", but is in TILT mode"
	case e.Role == survey.AsSentinel:
		return MemberUp, "names " + masters(e.Names)
	case e.Info["role"] == "":
		return MemberUnknown, "does not show its role in INFO"
	case e.Role == survey.AsReplica && !c.replicates(e):
		return MemberDetached, "does not replicate its master"
	case e.Role == survey.AsMaster && e.Info["role"] != "master":
		return MemberDisagrees, "says that it is a replica"
	case c.isWitness(e) && e.Vote == "":
		return MemberUnknown, "does not show its slot map"
	case e.Role == survey.AsReplica && c.masterOf(e) != nil:
		return MemberUp, "replicates " + c.masterOf(e).Endpoint
	case e.Carries:
		return MemberUp, "gets locks"
	}
	return MemberUp, "gets no locks"
}

func (c *crew) stateOfSilent(e *survey.Entry) MemberState {
	switch {
	case e.Flagged:
		return MemberDown
	// Services keep their replicas on private networks, and clients never need those addresses.
	case c.Failover == survey.Unseen, e.Unannounced, errors.Is(e.Err, survey.ErrNotAsked), refusal.IsReply(e.Err):
		return MemberUnknown
	}
	return MemberUnreachable
}

func (c *crew) isWitness(e *survey.Entry) bool {
	return e.Role == survey.AsSentinel || c.Failover == survey.ByCluster
}

// masterOf returns nil if the roster lacks the master of a replica.
func (c *crew) masterOf(replica *survey.Entry) *survey.Entry {
	if i := slices.IndexFunc(c.Entries, func(e survey.Entry) bool { return e.Role == survey.AsMaster && e.Shard == replica.Shard }); i >= 0 {
		return &c.Entries[i]
	}
	return nil
}

// replicates compares replication ids, because one master can have several addresses.
func (c *crew) replicates(replica *survey.Entry) bool {
	if m := c.masterOf(replica); m != nil && m.Info["master_replid"] != "" && m.Info["master_replid"] != replica.Info["master_replid"] {
		return false
	}
	return replica.Info["master_link_status"] == "up"
}

// lacksReplica reports whether an entry is a master that should have a successor, and is known to
// have none.
func (c *crew) lacksReplica(master *survey.Entry) bool {
	if c.Failover == survey.Unseen || master.Role != survey.AsMaster || !master.Carries {
		return false
	}
	if master.Info["connected_slaves"] == "0" || c.noSentinel(hasCandidate) {
		return true
	}

	for i := range c.Entries {
		e, state := &c.Entries[i], c.members[i].State
		if e.Role == survey.AsReplica && e.Shard == master.Shard && state != MemberDown && state != MemberDetached && !c.barred(e) && !c.suspectedByAll(e) {
			return false
		}
	}
	// A replica that the master's INFO leaves out is not connected to it.
	return c.Hidden == nil && c.Omitted == 0 && (c.Unlocated == 0 || master.Info["connected_slaves"] != "")
}

// canLead reports whether a Sentinel reaches enough others to declare the master down and be elected.
func canLead(o *survey.Outlook) bool { return o.Usable >= max(o.Quorum, o.Sentinels/2+1) }

func hasCandidate(o *survey.Outlook) bool { return o.Candidates > 0 }

func isTilted(e *survey.Entry) bool { return e.Outlook != nil && e.Outlook.Tilted }

// blockedByTilt reports whether TILT mode keeps a Sentinel from starting a failover: its own, or that
// of the others whose agreement it needs for the quorum.
func (c *crew) blockedByTilt(o *survey.Outlook) bool {
	agreeing := o.Usable
	for i := range c.Entries {
		// A suspected Sentinel may be missing from Usable already, and must not be subtracted twice.
		if e := &c.Entries[i]; isTilted(e) && len(e.SuspectedBy) == 0 {
			agreeing--
		}
	}
	return o.Tilted || agreeing < o.Quorum
}

// possibleLeaders returns the Sentinels that are not known to be down or to watch another master.
func (c *crew) possibleLeaders() (leaders []*survey.Entry) {
	for i := range c.Entries {
		if e, state := &c.Entries[i], c.members[i].State; e.Role == survey.AsSentinel && state != MemberDown && state != MemberDisagrees {
			leaders = append(leaders, e)
		}
	}
	return leaders
}

// noSentinel reports whether the node has Sentinels, and all of them are known to lack an ability.
// Any one of them can lead a failover, so a Sentinel that has not told its outlook may have it.
func (c *crew) noSentinel(able func(*survey.Outlook) bool) bool {
	mayBeAble := func(e *survey.Entry) bool { return e.Outlook == nil || able(e.Outlook) }
	return c.Failover == survey.BySentinels && c.Omitted == 0 && !slices.ContainsFunc(c.possibleLeaders(), mayBeAble)
}

func (c *crew) suspectedByAll(e *survey.Entry) bool {
	return len(e.SuspectedBy) > 0 && len(e.SuspectedBy) >= len(c.possibleLeaders())+c.Omitted
}

// barred reports whether a replica's settings exclude it from automatic failover.
func (c *crew) barred(replica *survey.Entry) bool {
	return replica.NoFailover || (c.Failover == survey.BySentinels && replica.Info["slave_priority"] == "0")
}

// isSuccessor reports whether an entry is a replica that may be promoted to hold locks.
func (c *crew) isSuccessor(e *survey.Entry) bool {
	return e.Role == survey.AsReplica && e.Carries && !c.barred(e)
}

func (c *crew) hasSuccessor() bool {
	return slices.ContainsFunc(c.Entries, func(e survey.Entry) bool { return c.isSuccessor(&e) })
}

// evictingReplicas describes the replicas that could evict locks after their promotion.
func (c *crew) evictingReplicas() (sentences []string) {
	for i := range c.Entries {
		if e := &c.Entries[i]; c.isSuccessor(e) && e.Info.Eviction() != "" {
			sentences = append(sentences, oneLine("replica "+e.Endpoint+": "+e.Info.Eviction()))
		}
	}
	return sentences
}

// hidesEviction reports whether an entry is a replica that may take over, and does not show its policy.
// Behind a plain address that matters only if no guard covers eviction, because a service that keeps its
// replicas private gives them the master's software.
func (c *crew) hidesEviction(e *survey.Entry, state MemberState) bool {
	if !c.isSuccessor(e) || state == MemberDown {
		return false
	}
	if c.heedsEviction {
		return c.Failover != survey.Unseen && e.Info["role"] == ""
	}
	return hidesPolicy(e.Info)
}

// hidesClock reports whether an entry has locks or may take them over, and does not show its time.
func hidesClock(e *survey.Entry, state MemberState) bool {
	return e.Carries && state != MemberDown && e.Clock == survey.Reading{}
}

// toleratesSkew reports whether a lock keeps one holder if it expires early on a successor. With
// several nodes, step 12 of docs/internals/safety-argument.md needs clocks that agree.
func (c *crew) toleratesSkew() bool { return c.guarded && !c.hasPeers }

// hiddenAccidents returns the accidents whose verdict rests on what members have not shown. The findings
// about those members say why.
func (c *crew) hiddenAccidents() (in accidents) {
	if len(c.describe(c.hidesEviction)) > 0 || (c.Unlocated > 0 && !c.heedsEviction) {
		in |= inFullMemory
	}
	if !c.toleratesSkew() && (len(c.describe(hidesClock)) > 0 || c.Unlocated > 0) {
		in |= inFailover
	}
	return in
}

// possibleVotes returns how many witnesses name the leading master, or might do so.
func (c *crew) possibleVotes() int {
	_, votes := c.Leading()
	for i := range c.Entries {
		if e := &c.Entries[i]; c.isWitness(e) && e.Vote == "" && c.members[i].State == MemberUnknown {
			votes++
		}
	}
	return votes + c.Omitted
}

// lacksMajority reports whether too few witnesses agree for the failover guard to allow any lock.
func (c *crew) lacksMajority() bool {
	_, votes := c.Leading()
	return c.guarded && votes <= c.Witnesses/2 && len(c.describe(c.failsAsWitness)) > 0
}

// accumulatesDeadSentinels reports whether Sentinels seem to return with new ids. Each such return
// adds a member to the group and leaves a dead one behind, whereas an outage adds none. So the group
// must be larger than the URL's list, and than the usual three, since a URL may list only some.
// A single dead Sentinel is evidence only if the URL lists as many Sentinels as remain without it.
func (c *crew) accumulatesDeadSentinels() bool {
	const usual = 3
	dead := len(c.describe(func(e *survey.Entry, state MemberState) bool {
		return e.Role == survey.AsSentinel && state == MemberDown
	}))
	grown := c.Witnesses > max(c.Listed, usual)
	return grown && (dead > 1 || (dead == 1 && c.Witnesses-dead == c.Listed))
}

// lacksVoters reports whether a cluster has replicas for its locks, but too few masters to elect one.
// An election needs a majority of the masters with slots, and the failed master counts among them.
func (c *crew) lacksVoters() bool {
	const fewest = 3
	return c.SlotOwners > 0 && c.SlotOwners < fewest && c.hasSuccessor()
}

// uncountable reports whether this is a cluster whose members the failover guard cannot ask.
func (c *crew) uncountable() bool {
	undialled := func(e survey.Entry) bool { return errors.Is(e.Err, survey.ErrNotAsked) }
	return c.Failover == survey.ByCluster && (c.Witnesses > topology.MaxVoters || slices.ContainsFunc(c.Entries, undialled))
}

// fragile reports whether the loss of one more server is known to stop the node.
func (c *crew) fragile() bool {
	if c.Failover == survey.Unseen || len(c.Entries) == 0 {
		return false
	}
	if c.lacksVoters() || c.noSentinel(func(o *survey.Outlook) bool { return canLead(o) && hasCandidate(o) && !c.blockedByTilt(o) }) {
		return true
	}

	majority, alive := c.Witnesses/2+1, c.Witnesses
	for i := range c.Entries {
		e := &c.Entries[i]
		if c.lacksReplica(e) {
			return true
		}
		if c.isWitness(e) && c.members[i].State == MemberDown {
			alive--
		}
	}
	return (c.guarded && c.possibleVotes() <= majority) || (c.Failover == survey.BySentinels && alive < max(majority, c.Quorum))
}

func masters(endpoints []string) string {
	switch len(endpoints) {
	case 0:
		return "no master"
	case 1:
		return "the master " + endpoints[0]
	}
	return "the masters " + few(endpoints, ", ")
}

func sentinels(endpoints []string) string {
	if len(endpoints) == 1 {
		return "the Sentinel " + endpoints[0]
	}
	return "the Sentinels " + few(endpoints, ", ")
}

// few joins the first items of a list, so that a finding stays short in a large cluster.
func few(items []string, separator string) string {
	const shown = 5
	if len(items) <= shown {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:shown], separator), separator, len(items)-shown)
}

// oneLine bounds a text that has come from a server.
func oneLine(text string) string {
	const longest = 500
	if len(text) > longest {
		text = strings.ToValidUTF8(text[:longest], "") + "…"
	}
	return strings.Join(strings.Fields(text), " ")
}
