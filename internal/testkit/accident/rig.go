package accident

import (
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// A Setup is the way in which clients find the master.
type Setup string

// The setups.
const (
	Name      Setup = "a name"
	Sentinels Setup = "three Sentinels"
	Network   Setup = "three Sentinels, with partitions" // Its clients see the setup Sentinels.
	Cluster   Setup = "a cluster"

	// GuardedCluster has partitions, and a key prefix that puts all locks into one slot.
	GuardedCluster Setup = "a guarded cluster"
)

func (s Setup) isCluster() bool { return s == Cluster || s == GuardedCluster }

// A Rig is a master and its replica. It keeps its first error, after which its steps do nothing.
type Rig struct {
	setup           Setup
	lab             *servers.Lab
	master, replica *servers.Server // in their present roles
	err             error

	// Each setup has only the fields that it needs.
	names     proxy.Fleet // the name as each view resolves it
	sentinels []*servers.Server
	network   *proxy.Network
	clients   [views]*proxy.Party
	cluster   *servers.Cluster
	seeds     []*servers.Server // the members that the cluster's URL lists
	others    [2]shard          // the shards of a guarded cluster that do not have the locks
	givenAway int               // how many neighbours of the locks' slot have left its first shard for good
}

// A view is a place from which clients see the servers.
type view int

const (
	holderView view = iota
	rivalView
	views
)

// NewRig starts the servers of a Rig in lab. For the setups [Network] and [GuardedCluster], the
// error may be [proxy.ErrNoAliases].
func NewRig(lab *servers.Lab, setup Setup) (_ *Rig, err error) {
	r := &Rig{setup: setup, lab: lab}
	if setup == Cluster {
		return r, r.startCluster()
	}
	if setup == Network || setup == GuardedCluster {
		if r.network, err = lab.Network(); err != nil {
			return nil, err
		}
		for v := range views {
			r.clients[v] = r.network.Client()
		}
	}
	if setup == GuardedCluster {
		return r, r.startGuardedCluster()
	}
	g, err := lab.Group(MasterName, 1, 0)
	if err != nil {
		return nil, err
	}
	r.master, r.replica = g.Master, g.Replicas[0]
	if setup != Name {
		return r, r.startSentinels()
	}
	for range views {
		p, err := proxy.Start(r.master.Addr())
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.names = append(r.names, p)
	}
	return r, nil
}

// Close ends the proxies. The servers end with their Lab.
func (r *Rig) Close() (err error) {
	for _, p := range r.names {
		err = errors.Join(err, p.Close())
	}
	return err
}

func (r *Rig) site(v view) Site {
	switch r.setup {
	case Name:
		return Site{Setup: Name, Addrs: []string{r.names[v].Addr()}}
	case Cluster:
		return Site{Setup: Cluster, Addrs: servers.Addrs(r.seeds), nearest: 1 + int(v)} // The first may be removed.
	case GuardedCluster:
		return r.guardedSite(v)
	default:
		site := Site{Setup: Sentinels, Addrs: servers.Addrs(r.sentinels), nearest: int(v)}
		if r.network != nil {
			site.Dial = r.clients[v].Dial
		}
		return site
	}
}

// Suffer lets an accident happen without a [Contest], and repairs the Rig. A lag or a partition
// lasts for the given time.
func (r *Rig) Suffer(a Accident, lasting time.Duration) error {
	a.prepare(r)
	if !a.aftermath.needsHealing() {
		time.Sleep(lasting)
	}
	a.strike(r)
	if a.aftermath.needsHealing() {
		time.Sleep(lasting)
	}
	r.repair()
	return r.err
}

// Sites returns one Site for each side of a partition.
func (r *Rig) Sites() []Site { return []Site{r.site(holderView), r.site(rivalView)} }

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
	r.elect(r.sentinels)
}

// switchOver replaces a master that runs, and does not tell it.
func (r *Rig) switchOver() {
	if r.setup == Name {
		r.promote(r.names...)
		return
	}
	r.order(r.sentinels)
}

func (r *Rig) follow(replica, master *servers.Server) {
	host, port, _ := net.SplitHostPort(master.Addr())
	r.do(replica, "REPLICAOF", host, port)
}

// heal lets all clients find the master again. An old master stays as it is.
func (r *Rig) heal() {
	if r.network != nil {
		r.network.Heal()
	}
	for _, p := range r.names {
		p.Retarget(r.master.Addr())
	}
	if r.setup == GuardedCluster {
		r.awaitOwner(lockSlot, r.master)
	}
	r.awaitNews()
}

// repair makes the other server a replica in step again, whatever has happened to it.
func (r *Rig) repair() {
	if r.setup == Cluster {
		return // A stranger must stay, to show whether a client still goes there.
	}
	if r.setup == GuardedCluster {
		r.repairCluster()
		return
	}
	if !r.replica.Alive() {
		r.step(r.replica.Restart)
	}
	r.step(r.replica.Thaw)
	r.heal()
	r.do(r.replica, "CONFIG", "SET", "masterauth", "")
	r.do(r.replica, "CONFIG", "SET", "replica-read-only", "yes")
	r.follow(r.replica, r.master)
	r.catchUp()
	r.awaitGroup(r.sentinels...)
}
