package admin

import (
	"slices"

	"github.com/redquorum/go-redlock/internal/lease"
)

// Survival says whether a setup survives an accident.
type Survival string

// The values of Survival.
const (
	SurvivalYes     Survival = "yes"
	SurvivalNo      Survival = "no"
	SurvivalUnknown Survival = "unknown" // Check cannot see what it depends on
)

// Verdict says which accidents a setup survives, provided that every client has the Admin's guards.
type Verdict struct {
	NodeLoss   Survival // locks can still be acquired if one more server is lost
	Restart    Survival // a lock has one holder at a time if a server crashes and restarts
	Failover   Survival // likewise if a replica takes over
	Flush      Survival // likewise after FLUSHALL
	FullMemory Survival // likewise if a server reaches its memory limit
	Advice     string   // the one change that would help most, for people; empty if there is none
}

func judge(nodes []*server, findings []Finding) Verdict {
	guards := nodes[0].locker.Node
	v := Verdict{
		NodeLoss: survivesNodeLoss(nodes),
		Restart: onEvery(nodes, func(n *server) bool {
			return n.guarded() || guards.RestartGuard > 0 || n.forgets() == ""
		}),
		Failover:   SurvivalNo,
		FullMemory: onEvery(nodes, func(n *server) bool { return !n.evicts() }),
	}
	if guards.FailoverGuard > 0 {
		v.Failover = onEvery(nodes, (*server).guarded)
	}
	if v.FullMemory == SurvivalYes && slices.ContainsFunc(nodes, (*server).hidesEviction) {
		v.FullMemory = SurvivalUnknown
	}
	v.Flush = v.Failover
	v.Advice = advise(&v, nodes, findings)
	return v
}

// onEvery requires safety of every node, because one that forgets a lock can complete a second quorum.
func onEvery(nodes []*server, safe func(*server) bool) Survival {
	survival := SurvivalYes
	for _, n := range nodes {
		if n.failed["reach"] != nil || n.failed["info"] != nil {
			survival = SurvivalUnknown
		} else if !safe(n) {
			return SurvivalNo
		}
	}
	return survival
}

// survivesNodeLoss counts the nodes that a guard holds back, since they return by themselves.
func survivesNodeLoss(nodes []*server) Survival {
	fails := func(n *server) bool {
		return n.failed["reach"] != nil || n.repeated || n.failed["scripts"] != nil && !n.quarantined()
	}
	votes := len(nodes[0].locker.Nodes)
	voters := votes - countNodes(nodes, fails)
	replaceable := !slices.ContainsFunc(nodes, func(n *server) bool { return !fails(n) && !n.replicated() && n.failed["info"] == nil })
	switch quorum := lease.Quorum(votes); {
	case voters > quorum:
		return SurvivalYes
	case voters == quorum && replaceable:
		return SurvivalUnknown // A master does not show whether anything would promote its replica.
	}
	return SurvivalNo
}

// advise puts what is broken now before what an accident would break, and exclusion before availability.
func advise(v *Verdict, nodes []*server, findings []Finding) string {
	broken := slices.IndexFunc(findings, func(f Finding) bool { return f.Level == LevelError })
	unsafe := slices.IndexFunc(findings, func(f Finding) bool { return f.Kind == FindingUnsafe })
	guardable := !slices.ContainsFunc(nodes, func(n *server) bool { return !n.guardable() })
	switch {
	case broken >= 0:
		return findings[broken].Node + ": " + findings[broken].Fix
	case slices.ContainsFunc(nodes, func(n *server) bool { return n.failed["info"] != nil }):
		return "allow INFO, which Check and the guards need"
	case guardable && v.Restart == SurvivalNo, guardable && v.Failover == SurvivalNo && slices.ContainsFunc(nodes, (*server).replicated):
		return useFailoverGuard
	case unsafe >= 0:
		return findings[unsafe].Node + ": " + findings[unsafe].Fix
	case v.NodeLoss == SurvivalNo && !guardable:
		return "use three independent servers"
	case v.NodeLoss == SurvivalNo:
		return "use three independent servers, or a replica with automatic failover and WithFailoverGuard"
	case guardable && v.Flush == SurvivalNo:
		return useFailoverGuard
	}
	return ""
}
