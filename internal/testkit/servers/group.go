package servers

import (
	"fmt"
	"net"
	"slices"

	"github.com/gomodule/redigo/redis"
)

const sentinelFlag = "--sentinel"

// A Group is a master with its replicas and Sentinels, in the roles that they began with.
type Group struct {
	Master    *Server
	Replicas  []*Server
	Sentinels []*Server
}

// Replica starts a replica of master and waits until it is in step.
func (l *Lab) Replica(master *Server, settings ...string) (*Server, error) {
	ip, number, err := net.SplitHostPort(master.Addr())
	if err != nil {
		return nil, err
	}
	s, err := l.Server(append([]string{
		fmt.Sprintf("replicaof %s %s", ip, number),
		fmt.Sprintf("masterauth %q", master.password),
	}, settings...)...)
	if err != nil {
		return nil, err
	}
	return s, s.awaitReplication()
}

// awaitReplication also waits for the stream to flow, as a cluster does not promote a replica that
// has received nothing.
func (s *Server) awaitReplication() error {
	return Await("replication to "+s.Addr(), func() (bool, error) {
		fields, err := s.Info()
		flows := fields["cluster_enabled"] != "1" || fields["slave_repl_offset"] != "0"
		return fields["master_link_status"] == "up" && flows, err
	})
}

// Sentinel starts a Sentinel that watches the master at addr under name, and takes it for down
// after two seconds. Each setting is a line of sentinel.conf.
func (l *Lab) Sentinel(name, addr string, quorum int, settings ...string) (*Server, error) {
	ip, number, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	monitor := fmt.Sprintf("sentinel monitor %s %s %s %d", name, ip, number, quorum)
	quick := l.tuning("sentinel down-after-milliseconds "+name+" 2000", "sentinel failover-timeout "+name+" 2000")
	return l.start(slices.Concat([]string{monitor}, quick, settings), sentinelFlag)
}

// Group starts a group and waits until each Sentinel knows all members. The settings are those of
// the master and the replicas.
func (l *Lab) Group(name string, replicas, sentinels int, settings ...string) (*Group, error) {
	master, err := l.Server(settings...)
	if err != nil {
		return nil, err
	}
	g := &Group{master, make([]*Server, replicas), make([]*Server, sentinels)}
	for i := range replicas {
		if g.Replicas[i], err = l.Replica(master, settings...); err != nil {
			return nil, err
		}
	}
	var auth []string
	if master.password != "" {
		auth = []string{"sentinel auth-pass " + name + " " + master.password}
	}
	for i := range sentinels {
		if g.Sentinels[i], err = l.Sentinel(name, master.Addr(), sentinels/2+1, auth...); err != nil {
			return nil, err
		}
	}
	return g, Await("the Sentinels to know the group", func() (bool, error) { return g.known(name) })
}

func (g *Group) known(name string) (bool, error) {
	for _, s := range g.Sentinels {
		others, err := redis.Values(s.Do("SENTINEL", "SENTINELS", name))
		if err != nil || len(others) != len(g.Sentinels)-1 {
			return false, err
		}
		replicas, err := redis.Values(s.Do("SENTINEL", "REPLICAS", name))
		if err != nil || len(replicas) != len(g.Replicas) {
			return false, err
		}
		for _, replica := range replicas {
			if fields, err := redis.StringMap(replica, nil); fields["master-link-status"] != "ok" {
				return false, err
			}
		}
	}
	return true, nil
}
