package accident

import (
	"fmt"
	"net"
	"slices"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/slots"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// clusterWorld is the [kind] of three shards. The first has the locks, and one or two replicas. The
// others have one replica or none.
type clusterWorld struct{ *world }

func startClusterWorld(w *world, lab *servers.Lab) (kind, error) {
	c, err := lab.Cluster(3, 0, "cluster-replica-validity-factor 0", "cluster-require-full-coverage no")
	if err != nil {
		return nil, err
	}
	for i, shard := range c.Shards {
		w.hosts = append(w.hosts, &host{Server: shard.Master, name: fmt.Sprintf("%c0", 'a'+i)})
		replicas := w.random.IntN(2)
		if i == lockSlot*len(c.Shards)/slots.Count {
			replicas++
		}
		for n := range replicas {
			replica, err := c.AddReplica(shard.Master)
			if err != nil {
				return nil, err
			}
			w.hosts = append(w.hosts, &host{Server: replica, name: fmt.Sprintf("%c%d", 'a'+i, n+1)})
		}
	}
	return clusterWorld{w}, nil
}

func (c clusterWorld) describe() string {
	var names []string
	for _, h := range c.hosts {
		names = append(names, h.name)
	}
	return fmt.Sprint("a0 has the locks, and the members are ", names)
}

func (c clusterWorld) site() Site {
	site := Site{Setup: GuardedCluster, KeyPrefix: keyPrefix}
	for _, h := range c.hosts {
		site.Addrs = append(site.Addrs, h.Addr())
	}
	return site
}

// files includes the one with the node id. A member that has lost it is a stranger to the others.
func (clusterWorld) files() []string { return []string{"dump.rdb", "nodes.conf"} }

// rosterOf returns an empty roster if the member does not answer.
func rosterOf(h *host) slots.Roster {
	text, _ := redis.String(h.Do("CLUSTER", "NODES"))
	return slots.ParseRoster(text, h.Addr())
}

func (clusterWorld) masterFor(h *host) string { return rosterOf(h).OwnerOf(lockSlot).Endpoint }

// inRole returns the running members whose INFO shows a role.
func (c clusterWorld) inRole(role string) []*host {
	return c.running(func(h *host) bool {
		fields, err := h.Info()
		return err == nil && fields["role"] == role
	})
}

func (c clusterWorld) operate() string {
	switch n := c.random.IntN(12); {
	case n < 4:
		return c.command(c.inRole("slave"), "CLUSTER", pick(c.random, [][]any{{"FAILOVER"}, {"FAILOVER", "FORCE"}, {"FAILOVER", "TAKEOVER"}})...)
	case n < 8:
		return c.importOtherSlot()
	case n < 9:
		return c.moveLocks()
	default:
		return c.operateOnData()
	}
}

// importOtherSlot gives an empty slot to a master, mostly to one that takes itself for that of the
// locks. That master raises its epoch, whether or not it reaches the others.
func (c clusterWorld) importOtherSlot() string {
	to := c.victim()
	if to == nil {
		return "nobody can import a slot"
	}
	slot, roster := slots.Count-1-c.random.IntN(slots.Count/2), rosterOf(to)
	what := c.command([]*host{to}, "CLUSTER", "SETSLOT", slot, "IMPORTING", roster.OwnerOf(slot).ID)
	return what + "; " + c.command([]*host{to}, "CLUSTER", "SETSLOT", slot, "NODE", roster.Self)
}

// moveLocks moves the locks' slot as redis-cli does, and like it gives up at the first failure.
func (c clusterWorld) moveLocks() string {
	from := c.master()
	others := slices.DeleteFunc(c.inRole("master"), func(h *host) bool { return h == from })
	if from == nil || len(others) == 0 {
		return "nobody can move the locks' slot"
	}
	to := pick(c.random, others)
	fromID, toID := rosterOf(from).Self, rosterOf(to).Self
	var err error
	do := func(h *host, name string, args ...any) (reply any) {
		if err == nil {
			reply, err = h.Do(name, args...)
		}
		return reply
	}
	do(to, "CLUSTER", "SETSLOT", lockSlot, "IMPORTING", fromID)
	do(from, "CLUSTER", "SETSLOT", lockSlot, "MIGRATING", toID)
	ip, port, _ := net.SplitHostPort(to.Addr())
	if keys, _ := redis.Values(do(from, "CLUSTER", "GETKEYSINSLOT", lockSlot, 1000), nil); len(keys) > 0 {
		do(from, "MIGRATE", append([]any{ip, port, "", 0, 1000, "KEYS"}, keys...)...)
	}
	do(to, "CLUSTER", "SETSLOT", lockSlot, "NODE", toID)
	do(from, "CLUSTER", "SETSLOT", lockSlot, "NODE", toID)
	return fmt.Sprintf("move the locks' slot from %s to %s (error: %v)", from.name, to.name, err)
}

func (c clusterWorld) settledState() string {
	var named []string
	for _, h := range c.running(anyHost) {
		roster := rosterOf(h)
		if len(roster.Entries) == 1 {
			continue // It has lost its node id.
		}
		owner := roster.OwnerOf(lockSlot)
		state, _ := redis.String(h.Do("CLUSTER", "INFO"))
		if owner.Failing || len(owner.Receivers) > 0 || info.Parse(state)["cluster_state"] != "ok" {
			return ""
		}
		named = append(named, fmt.Sprint(owner.Endpoint, " ", owner.Epoch))
	}
	if len(named) <= len(c.hosts)/2 {
		return ""
	}
	return c.stateOfMaster(named)
}
