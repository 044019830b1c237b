package accident

import (
	"fmt"
	"net"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// maxResets is how many Sentinels promise 10 allows to be reset during a partition.
const maxResets = 2

// sentinelWorld is the [kind] of a master with one to three replicas, and three or five Sentinels.
type sentinelWorld struct {
	*world
	group  *servers.Group
	resets int
}

func startSentinelWorld(w *world, lab *servers.Lab) (kind, error) {
	g, err := lab.Group(MasterName, pick(w.random, []int{1, 1, 1, 2, 2, 3}), pick(w.random, []int{3, 3, 3, 3, 3, 5}))
	if err != nil {
		return nil, err
	}
	for i, s := range append([]*servers.Server{g.Master}, g.Replicas...) {
		w.hosts = append(w.hosts, &host{Server: s, name: fmt.Sprint("server", i)})
	}
	for i, s := range g.Sentinels {
		ignoreStalls(s)
		w.hosts = append(w.hosts, &host{Server: s, name: fmt.Sprint("sentinel", i), sentinel: true})
	}
	return &sentinelWorld{world: w, group: g}, nil
}

func (s *sentinelWorld) describe() string {
	return fmt.Sprintf("server0 is the master, with %d replicas and %d Sentinels", len(s.group.Replicas), len(s.group.Sentinels))
}

func (s *sentinelWorld) site() Site {
	return Site{Setup: Sentinels, Addrs: servers.Addrs(s.group.Sentinels)}
}

func (*sentinelWorld) files() []string { return []string{"dump.rdb"} }

func (*sentinelWorld) masterFor(h *host) string {
	if !h.sentinel {
		return ""
	}
	addr, _ := redis.Strings(h.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", MasterName))
	if len(addr) != 2 {
		return ""
	}
	return net.JoinHostPort(addr[0], addr[1])
}

func (s *sentinelWorld) operate() string {
	switch n := s.random.IntN(10); {
	case n < 4:
		return s.command(s.running(isSentinel), "SENTINEL", "FAILOVER", MasterName)
	case n < 5 && s.resets < maxResets:
		s.resets++
		return s.command(s.running(isSentinel), "SENTINEL", "RESET", MasterName)
	case n < 6:
		return s.command(s.running(isServer), "REPLICAOF", "NO", "ONE")
	case n < 7:
		master := s.hosts[s.random.IntN(1+len(s.group.Replicas))]
		ip, port, _ := net.SplitHostPort(master.Addr())
		others := s.running(func(h *host) bool { return isServer(h) && h != master })
		return s.command(others, "REPLICAOF", ip, port) + ", which is " + master.name
	default:
		return s.operateOnData()
	}
}

func (s *sentinelWorld) settledState() string {
	var named []string
	for _, h := range s.running(isSentinel) {
		fields, err := redis.StringMap(h.Do("SENTINEL", "MASTER", MasterName))
		if err != nil || fields["flags"] != "master" || fields["num-other-sentinels"] != fmt.Sprint(len(s.group.Sentinels)-1) {
			return ""
		}
		named = append(named, net.JoinHostPort(fields["ip"], fields["port"])+" "+fields["config-epoch"])
	}
	return s.stateOfMaster(named)
}
