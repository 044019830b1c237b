package admin

import (
	"fmt"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/redlock/admin/internal/survey"
)

// These rules say what a server hides, so that silence never passes for a yes. They are only infos,
// because the setup may well be safe, and alerts go by the levels.

const showEviction = "Check can judge only if INFO shows maxmemory_policy, or evicted_keys under a guard"

func (n *server) hiddenInfoFinding() Finding {
	return failure(n.Failed.Info, Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "info", Unknown: true,
		Endangers: "nothing by itself, but Check cannot see role, eviction, persistence and more",
	})
}

func (n *server) opaqueInfoFinding() Finding {
	if !n.opaque() || n.guardFails() || n.Split {
		return Finding{}
	}
	reason := n.contradiction()
	if err := n.Failed.Confirmation; err != nil {
		reason = refusal.Plain(err, n.node.Name)
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "info", Unknown: true,
		Seen: "INFO may not describe the server that keeps the locks: " + reason,
		Endangers: "exclusion, if a service hides restarts or failovers: " +
			"the guard can then miss them, and Check cannot tell",
		Fix: n.crew.unlessLeaving(useKnownServers),
	}
}

func (n *server) hiddenClockFinding() Finding {
	if n.Failed.Clock == nil {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "clock", Unknown: true,
		Seen:      "the clock's rate is unknown, because TIME failed: " + refusal.Plain(n.Failed.Clock, n.node.Name),
		Endangers: "nothing by itself, but Check cannot see whether locks expire early",
		Fix:       fixFor(n.Failed.Clock, "check again, or use a server that answers TIME"),
	}
}

func (n *server) untriedSplitFinding() Finding {
	if n.Failed.Contest == nil {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "role", Unknown: true,
		Seen: "whether the address leads to several masters is unknown, because two further connections could not contend for a lock: " +
			refusal.Plain(n.Failed.Contest, n.node.Name),
		Endangers: "nothing by itself, but Check cannot see whether all connections reach the same server",
		Fix:       fixFor(n.Failed.Contest, "let Check open three connections at a time (maxclients), or raise WithNodeTimeout (--node-timeout)"),
	}
}

// hiddenRunIDFinding gives the reason why survivesNodeLoss does not say yes.
func (n *server) hiddenRunIDFinding() Finding {
	if n.votes == 1 || n.showsRunID() {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "duplicate", Unknown: true,
		Seen:      "whether another address leads to this server is unknown, because INFO shows no run id",
		Endangers: "availability: if one does, fewer servers may fail than it seems",
		Fix:       "make sure that each server is listed once; Check can judge only servers that show their run id",
	}
}

// bypassedSentinelsFinding leaves the verdict unknown instead of no, because a hosted service that
// hides its Sentinels and shuts out its old masters looks the same.
func (n *server) bypassedSentinelsFinding() Finding {
	if !n.bypassesSentinels() {
		return Finding{}
	}
	return Finding{
		Level: LevelInfo, Kind: FindingUnsafe, What: "sentinels", Unknown: true,
		Seen: "Sentinels watch this server, but the node is not given by their URL",
		Endangers: endsExclusion + " even under the failover guard, " +
			"if the address leads to a replaced master that still calls itself master",
		Fix: n.crew.unlessLeaving(switchToSentinels),
	}
}

// unseenFailoverFinding is about a plain address, which gets a yes for failovers only if the server
// shows that it has none. The guard covers one only if the address follows in time and never returns,
// and no server shows that.
func (n *server) unseenFailoverFinding() Finding {
	if n.crew.Failover != survey.Unseen || n.Clustered || n.isReplica() || n.bypassesSentinels() {
		return Finding{}
	}

	f := Finding{
		Level: LevelInfo, Kind: FindingDegraded, What: "role", Unknown: true,
		Endangers: "nothing by itself, but Check cannot see whether a failover can give the address another master",
	}
	switch {
	case n.replicated() && !n.guarded(): // The verdict is no, and roleFinding says why.
		return Finding{}
	case n.replicated():
		f.Seen = "a master with replicas, and neither Sentinels nor a cluster show how its address follows a failover"
		f.Endangers = fmt.Sprintf("exclusion, if the address takes more than the failover delay of %v to follow", n.failoverDelay())
		f.Fix = "verify that yourself, as " + manual + "failover-guard/setup.md#one-redis describes; " +
			"Check can judge only a redis+sentinel:// URL, a cluster, or servers without replicas"
	case n.mayHaveReplicas():
		f.Seen = "INFO does not show whether the server has replicas"
		f.Fix = useThreeServers + seeServices
	case n.Info["repl_backlog_active"] == "1":
		f.Seen = "the server has lately had a replica, which may return; a backup by redis-cli --rdb looks the same"
		f.Fix = "if no replica can take over, check again once repl-backlog-ttl is over"
	case n.Failed.Watchers != nil: // Sentinels will promote a replica that is only away.
		f.Seen = "whether Sentinels watch this server is unknown: " + refusal.Plain(n.Failed.Watchers, n.node.Name)
		f.Fix = fixFor(n.Failed.Watchers, "use a server that answers PUBSUB NUMSUB")
	default:
		return Finding{}
	}

	f.Fix = n.crew.unlessLeaving(f.Fix)
	return f
}
