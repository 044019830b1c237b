package accident

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// A Setup is the way in which clients find the master.
type Setup string

// The setups.
const (
	Name      Setup = "a name"
	Sentinels Setup = "three Sentinels"
)

// MasterName is the name under which the Sentinels know the master.
const MasterName = "locks"

// The Sentinels' down-after-milliseconds. It is short only while the master is meant to be down, so
// that a busy machine causes no failover that the Rig does not know of.
const downSoon, downNever = "2000", "600000"

// electionTime is how long the Sentinels get to elect a leader. Their votes can split again and again.
const electionTime = 10 * time.Second

// A Site is what a client is configured with: one address, or those of the Sentinels.
type Site struct {
	Setup Setup
	Addrs []string
}

// A Rig is a master and its replica. It keeps its first error, after which its steps do nothing.
type Rig struct {
	setup           Setup
	master, replica *servers.Server // in their present roles
	sentinels       []*servers.Server
	names           proxy.Fleet // the name as the holder and as its rivals resolve it
	err             error
}

const holderView, rivalView = 0, 1

// NewRig starts the servers of a Rig in lab.
func NewRig(lab *servers.Lab, setup Setup) (*Rig, error) {
	g, err := lab.Group(MasterName, 1, 0)
	if err != nil {
		return nil, err
	}
	r := &Rig{setup: setup, master: g.Master, replica: g.Replicas[0]}
	if setup == Sentinels {
		return r, r.startSentinels(lab)
	}
	for range 2 {
		p, err := proxy.Start(r.master.Addr())
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.names = append(r.names, p)
	}
	return r, nil
}

func (r *Rig) startSentinels(lab *servers.Lab) error {
	for range 3 {
		s, err := lab.Sentinel(MasterName, r.master.Addr(), 2,
			"sentinel down-after-milliseconds "+MasterName+" "+downNever,
			"sentinel failover-timeout "+MasterName+" 5000")
		if err != nil {
			return err
		}
		_, _ = s.Do("SENTINEL", "DEBUG", "info-period", 500) // Before Redis 7, repairs take 10 s.
		r.sentinels = append(r.sentinels, s)
	}
	for _, s := range r.sentinels {
		r.await("the Sentinels to meet", func() (bool, error) {
			fields, err := s.Info()
			return strings.Contains(fields["master0"], "slaves=1,sentinels=3"), err
		})
	}
	return r.err
}

// Close ends the proxies. The servers end with their Lab.
func (r *Rig) Close() (err error) {
	for _, p := range r.names {
		err = errors.Join(err, p.Close())
	}
	return err
}

func (r *Rig) site(view int) Site {
	if r.setup == Sentinels {
		return Site{Sentinels, servers.Addrs(r.sentinels)}
	}
	return Site{Name, []string{r.names[view].Addr()}}
}

func (r *Rig) step(f func() error) {
	if r.err == nil {
		r.err = f()
	}
}

func (r *Rig) await(what string, done func() (bool, error)) {
	r.step(func() error { return servers.Await(what, done) })
}

// do repeats a command until it succeeds, since Sentinels disconnect the clients of a server that
// they reconfigure.
func (r *Rig) do(s *servers.Server, command string, args ...any) {
	r.await(command, func() (bool, error) {
		_, err := s.Do(command, args...)
		return err == nil, err
	})
}

// catchUp waits until the replica has what the master has now.
func (r *Rig) catchUp() {
	want := -1
	r.await("the replica to catch up", func() (bool, error) {
		master, err := r.master.Info()
		if err != nil {
			return false, err
		}
		if want < 0 {
			want, _ = strconv.Atoi(master["master_repl_offset"])
		}
		replica, err := r.replica.Info()
		got, _ := strconv.Atoi(replica["master_repl_offset"])
		return replica["master_link_status"] == "up" && replica["master_replid"] == master["master_replid"] && got >= want, err
	})
}

// lag stops replication with a wrong password. A proxy would not do: Sentinels route around it.
func (r *Rig) lag() {
	r.catchUp()
	r.do(r.replica, "CONFIG", "SET", "masterauth", "wrong")
	r.do(r.replica, "CLIENT", "KILL", "TYPE", "master")
}

// promote makes the replica the master, and leads the given names to it.
func (r *Rig) promote(names ...*proxy.Proxy) {
	r.do(r.replica, "REPLICAOF", "NO", "ONE")
	r.do(r.replica, "CONFIG", "REWRITE") // so that it restarts as a master
	for _, p := range names {
		p.Retarget(r.replica.Addr())
	}
	r.master, r.replica = r.replica, r.master
}

// failOver replaces a master that is down. Sentinels find that out and elect a leader themselves.
func (r *Rig) failOver() {
	if r.setup == Name {
		r.promote(r.names...)
		return
	}
	r.setDownAfter(downSoon)
	r.awaitPromotion(electionTime)
	r.setDownAfter(downNever)
}

// switchOver replaces a master that runs, and does not tell it.
func (r *Rig) switchOver() {
	if r.setup == Name {
		r.promote(r.names...)
		return
	}
	r.awaitPromotion(0)
}

func (r *Rig) setDownAfter(ms string) {
	for _, s := range r.sentinels {
		r.do(s, "SENTINEL", "SET", MasterName, "down-after-milliseconds", ms)
	}
}

// awaitPromotion waits until all Sentinels have made the replica their master. After the given time
// it orders a failover whenever none is under way, as one can be aborted.
func (r *Rig) awaitPromotion(orderAfter time.Duration) {
	began := time.Now()
	r.await("the Sentinels to name the new master", func() (bool, error) {
		var behind error
		idle := true
		for _, s := range r.sentinels {
			// One reply has both facts. Between two a failover could end, and an order would undo it.
			master, err := redis.StringMap(s.Do("SENTINEL", "MASTER", MasterName))
			if err != nil {
				return false, err
			}
			promoted := net.JoinHostPort(master["ip"], master["port"]) == r.replica.Addr()
			idle = idle && !promoted && !strings.Contains(master["flags"], "failover_in_progress")
			if !promoted {
				behind = errors.Join(behind, fmt.Errorf("%s has %v", s.Addr(), master))
			}
		}
		if idle && time.Since(began) >= orderAfter {
			_, err := r.sentinels[0].Do("SENTINEL", "FAILOVER", MasterName)
			return false, errors.Join(err, behind)
		}
		return behind == nil, behind
	})
	r.master, r.replica = r.replica, r.master
}

// repair makes the other server a replica in step again, whatever has happened to it.
func (r *Rig) repair() {
	if !r.replica.Alive() {
		r.step(r.replica.Restart)
	}
	r.step(r.replica.Thaw)
	host, port, _ := net.SplitHostPort(r.master.Addr())
	r.do(r.replica, "CONFIG", "SET", "masterauth", "")
	r.do(r.replica, "REPLICAOF", host, port)
	for _, p := range r.names {
		p.Retarget(r.master.Addr())
	}
	r.catchUp()
	// A Sentinel that has not seen the demotion takes the next promotion for a stray master, and undoes it.
	for _, s := range r.sentinels {
		r.await("the Sentinels to see the replica", func() (bool, error) {
			replicas, err := redis.Values(s.Do("SENTINEL", "REPLICAS", MasterName))
			if len(replicas) == 0 {
				return false, err
			}
			replica, err := redis.StringMap(replicas[0], nil)
			return replica["role-reported"] == "slave" && replica["master-link-status"] == "ok", err
		})
	}
}
