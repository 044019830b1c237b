package accident

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// MasterName is the name under which the Sentinels know the master.
const MasterName = "locks"

// The first two Sentinels are those nearest to the holder and to the rivals, and are indexed by
// their view. No URL lists the third alone.
const unlisted, sentinelCount = 2, 3

// The Sentinels' down-after-milliseconds. It is short only while the master is meant to be down, so
// that a busy machine causes no failover that the Rig does not know of.
const downSoon, downNever = "2000", "600000"

// electionTime is how long the Sentinels get to elect a leader. Their votes can split again and again.
const electionTime = 10 * time.Second

// A sighting is what a Sentinel says of a master or a replica.
type sighting struct {
	IP        string `redis:"ip"`
	Port      string `redis:"port"`
	Flags     string `redis:"flags"`
	Role      string `redis:"role-reported"`
	Link      string `redis:"master-link-status"`  // of a replica
	Sentinels int    `redis:"num-other-sentinels"` // of a master
}

func parseSighting(reply any, err error) (seen sighting, _ error) {
	fields, err := redis.Values(reply, err)
	if err == nil {
		err = redis.ScanStruct(fields, &seen)
	}
	return seen, err
}

func (s sighting) is(server *servers.Server) bool {
	return net.JoinHostPort(s.IP, s.Port) == server.Addr()
}

func (r *Rig) startSentinels() error {
	for range sentinelCount {
		s, err := r.startSentinel()
		if err != nil {
			return err
		}
		r.sentinels = append(r.sentinels, s)
	}
	r.awaitGroup(r.sentinels...)
	return r.err
}

func (r *Rig) startSentinel() (*servers.Server, error) {
	s, err := r.lab.Sentinel(MasterName, r.master.Addr(), sentinelCount/2+1,
		"sentinel down-after-milliseconds "+MasterName+" "+downNever,
		"sentinel failover-timeout "+MasterName+" 5000")
	if err != nil {
		return nil, err
	}
	// By default a repair takes 10 s. Before Redis 7 that cannot be changed.
	_, _ = s.Do("SENTINEL", "DEBUG", "info-period", 500)
	ignoreStalls(s)
	return s, nil
}

// ignoreStalls keeps a Sentinel at work until it restarts. By default, one that has been stalled for
// 2 s, as on a busy machine, stops acting for 30 s.
func ignoreStalls(sentinel *servers.Server) {
	_, _ = sentinel.Do("SENTINEL", "DEBUG", "tilt-trigger", downNever) // It needs Redis 7.
}

// elect lets some Sentinels find out that the master is down, and elect a leader to replace it.
func (r *Rig) elect(voters []*servers.Server) {
	r.setDownAfter(voters, downSoon)
	began := time.Now()
	r.await("an election", func() (bool, error) {
		_, behind := r.progress(voters)
		return behind == nil || time.Since(began) > electionTime, nil
	})
	// This comes before any order, as a short down-after also disqualifies a replica that lags.
	r.setDownAfter(voters, downNever)
	r.order(voters)
}

func (r *Rig) setDownAfter(sentinels []*servers.Server, ms string) {
	for _, s := range sentinels {
		r.do(s, "SENTINEL", "SET", MasterName, "down-after-milliseconds", ms)
	}
}

// order waits until the given Sentinels have made the replica their master. It orders a failover
// whenever none is under way, as one can be aborted.
func (r *Rig) order(sentinels []*servers.Server) {
	r.await("the Sentinels to name the new master", func() (bool, error) {
		idle, behind := r.progress(sentinels)
		if idle {
			_, err := sentinels[0].Do("SENTINEL", "FAILOVER", MasterName)
			return false, errors.Join(err, behind)
		}
		return behind == nil, behind
	})
	r.master, r.replica = r.replica, r.master
}

// progress reports whether no Sentinel has begun to promote the replica, and returns an error
// unless all have finished.
func (r *Rig) progress(sentinels []*servers.Server) (idle bool, behind error) {
	idle = true
	for _, s := range sentinels {
		// One reply has both facts. Between two a failover could end, and an order would undo it.
		master, err := parseSighting(s.Do("SENTINEL", "MASTER", MasterName))
		if err != nil {
			return false, err
		}
		promoted := master.is(r.replica)
		idle = idle && !promoted && !strings.Contains(master.Flags, "failover_in_progress")
		if !promoted {
			behind = errors.Join(behind, fmt.Errorf("%s has %+v", s.Addr(), master))
		}
	}
	return idle, behind
}

// reset makes Sentinels forget the replica and each other, until they hear of them again.
func (r *Rig) reset(sentinels ...*servers.Server) {
	for _, s := range sentinels {
		r.do(s, "SENTINEL", "RESET", MasterName)
	}
}

// resetInTurn is how Redis's manual has operators rid a group of the members that they removed.
func (r *Rig) resetInTurn() {
	for _, s := range r.sentinels {
		r.reset(s)
		r.awaitGroup(s)
	}
}

// awaitNews waits until all Sentinels name the master.
func (r *Rig) awaitNews() {
	for _, s := range r.sentinels {
		r.await("a Sentinel to hear of the master", func() (bool, error) {
			master, err := parseSighting(s.Do("SENTINEL", "MASTER", MasterName))
			return master.is(r.master), err
		})
	}
}

// awaitGroup waits until the given Sentinels know all members in their roles, and no others. One
// that has not seen a demotion takes the next promotion for a stray master, and undoes it.
func (r *Rig) awaitGroup(sentinels ...*servers.Server) {
	for _, s := range sentinels {
		r.await("a Sentinel to know the group", func() (bool, error) {
			err := r.checkGroup(s)
			return err == nil, err
		})
	}
}

func (r *Rig) checkGroup(s *servers.Server) error {
	master, err := parseSighting(s.Do("SENTINEL", "MASTER", MasterName))
	if err != nil || !master.is(r.master) || master.Sentinels != sentinelCount-1 {
		return errors.Join(err, fmt.Errorf("%s has the master %+v", s.Addr(), master))
	}
	replicas, err := redis.Values(s.Do("SENTINEL", "REPLICAS", MasterName))
	if len(replicas) != 1 {
		return errors.Join(err, fmt.Errorf("%s has %d replicas", s.Addr(), len(replicas)))
	}
	replica, err := parseSighting(replicas[0], nil)
	if !replica.is(r.replica) || replica.Role != "slave" || replica.Link != "ok" {
		return errors.Join(err, fmt.Errorf("%s has the replica %+v", s.Addr(), replica))
	}
	return nil
}
