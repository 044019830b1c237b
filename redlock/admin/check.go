package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/pool"
)

// Level says how important a finding is.
type Level uint8

// The levels.
const (
	LevelOK      Level = iota // in order
	LevelInfo                 // good to know: something is missing, or Check could not see it
	LevelWarning              // a problem as soon as something else fails
	LevelError                // a problem now: locks cannot be acquired, or exclusion is in danger
)

func (l Level) String() string {
	return [...]string{"ok", "info", "warning", "error"}[min(l, LevelError)]
}

// MarshalText encodes the level as its name.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Finding is what Check found out about a node.
type Finding struct {
	Level Level  // how bad it is
	Node  string // its address, without secrets
	// What names the check: a short word that stays the same, for programs. The words are listed at [Admin.Check].
	What string
	Seen string // what was found, in one line
	// What it endangers, and how to fix it. Empty at LevelOK.
	Endangers, Fix string
}

// String returns one line.
func (f Finding) String() string {
	text := fmt.Sprintf("%s: %v: %s: %s", f.Node, f.Level, f.What, f.Seen)
	if f.Level == LevelOK {
		return text
	}
	return fmt.Sprintf("%s; endangers %s; to fix it, %s", text, f.Endangers, f.Fix)
}

// Report is everything that [Admin.Check] found.
type Report struct {
	Findings []Finding // server by node, in the order of the addresses
}

// Worst returns the highest level among the findings.
func (r *Report) Worst() Level {
	worst := LevelOK
	for i := range r.Findings {
		worst = max(worst, r.Findings[i].Level)
	}
	return worst
}

// checkPrefix begins the names of the locks that Check acquires.
const checkPrefix = "redlock-check-"

// Check examines whether the nodes are fit to hold locks. On each node it opens a connection, reads the settings, and
// acquires, renews and releases a lock with a random name ("redlock-check-…").
//
// The report has a finding for each node that fails one of these, and for "reach" also if
// all is well: then it describes the node.
//
//	reach        the node replies on a new connection
//	round-trip   it replies well within the node timeout
//	scripts      this user can lock, renew and release
//	fencing      this user can use fencing counters
//	channels     waiters can be notified of releases
//	listing      this user can use List and Watch
//	clock        its clock agrees with those of the other nodes, and runs at the rate of ours
//	info         this user can read what the following need
//	role         the node is an independent master without replicas
//	duplicate    no other address leads to the same server
//	eviction     it evicts no keys
//	persistence  locks survive a restart, or WithRestartGuard covers it
//	uptime       it did not restart a moment ago
//
// Check returns [redlock.ErrClosed] after Close, and the context's error if ctx ended.
func (a *Admin) Check(ctx context.Context) (*Report, error) {
	name := checkPrefix + rand.Text()
	ctx, end, err := a.begin(ctx, "check", name)
	if err != nil {
		return nil, err
	}
	defer end()
	nodes := make([]*server, len(a.locker.Nodes))
	for i, p := range a.locker.Nodes {
		nodes[i] = &server{pool: p.Server(a.locker.KeyPrefix + name), locker: a.locker, failed: make(map[string]error)}
	}
	// First this: it makes the restart guard look at the nodes.
	if err := a.try(ctx, nodes, name); err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { n.examine(ctx, scripts.CallPrefix+name) })
	}
	wg.Wait()
	if err := a.ended(ctx, "check", name); err != nil {
		return nil, err
	}
	compare(nodes)
	r := &Report{}
	for _, n := range nodes {
		r.Findings = append(r.Findings, n.findings()...)
	}
	return r, nil
}

// server is what Check knows of a server.
type server struct {
	pool   *pool.Pool
	locker *node.Set

	failed     map[string]error  // why it does not do something, by the word of the finding
	roundTrip  time.Duration     // the shortest
	info       map[string]string // fields of INFO, appendfsync and no-appendfsync-on-rewrite
	clock      time.Duration     // the node's time when ours was 0; 0 if unknown
	clockOff   time.Duration     // how far its clock is from those of most nodes
	rateOff    float64           // by how much its clock's rate differs from ours, at the least
	duplicates []string          // other addresses of this server
	outage     bool              // so many nodes are in quarantine that nobody can acquire a lock
}

// try uses the scripts on every node, by itself.
func (a *Admin) try(ctx context.Context, nodes []*server, name string) error {
	const ttl = 2 * time.Second
	keys, value := []string{a.locker.KeyPrefix + name}, token.New(a.locker.Lock.Owner)
	fencing := scripts.Fencing{Least: 1, TTL: ttl}
	for _, step := range []struct {
		what string
		call *scripts.Call
	}{
		{"scripts", scripts.Acquire(keys, value, ttl, scripts.Fencing{})},
		{"scripts", scripts.Renew(keys, value, 2*ttl, scripts.Fencing{})}, // or there may be nothing to do
		{"channels", scripts.Join(keys[0], name, 0, ttl, false)},
		{"channels", scripts.Leave(keys[0], name, ttl)},
		{"fencing", scripts.Acquire(keys, value, ttl, fencing)},
		{"scripts", scripts.Release(keys, value, 0)},
		{"listing", scripts.Scan(scripts.FirstPage, name, 1)},
	} {
		failed, err := a.ask(ctx, all(step.call), func(int, any) error { return nil }, "check", name)
		if failed == nil {
			return err
		}
		for i, err := range failed {
			nodes[i].failed[step.what] = cmp.Or(nodes[i].failed[step.what], err)
		}
	}
	return nil
}

// examine reads what the node says of itself.
func (n *server) examine(ctx context.Context, channel string) {
	// Old servers take one setting at a time, and a pattern could return passwords.
	replies, err := n.pool.Ask(ctx, "TIME", "INFO", "CONFIG GET appendfsync", "CONFIG GET no-appendfsync-on-rewrite",
		"PUBLISH "+channel+" check", "PUBSUB NUMSUB "+channel, "SUBSCRIBE "+channel)
	if err == nil && replies[0].Err != nil && strings.HasPrefix(replies[0].Err.Error(), "NOAUTH") {
		err = replies[0].Err
	}
	if err != nil {
		n.failed["reach"] = err
		return
	}
	n.roundTrip = n.locker.Node.Timeout
	for _, r := range replies {
		n.roundTrip = min(n.roundTrip, r.Received-r.Sent)
	}
	n.clock = clockOf(replies[0])
	n.compareRate(ctx, replies[0])
	n.info = make(map[string]string)
	text, err := redis.String(replies[1].Value, replies[1].Err)
	for line := range strings.Lines(text) {
		field, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		n.info[field] = value
	}
	for _, r := range replies[2:4] {
		setting, _ := redis.StringMap(r.Value, r.Err) // missing if this user may not read it
		maps.Copy(n.info, setting)
	}
	n.failed["info"], n.failed["channels"] = err, cmp.Or(n.failed["channels"], replies[4].Err, replies[5].Err, replies[6].Err)
}

// clockOf returns a node's time when ours was 0; 0 if TIME shows no time.
func clockOf(reply pool.Reply) time.Duration {
	const latest = 1 << 32 // a larger one would overflow a duration
	now, err := redis.Int64s(reply.Value, reply.Err)
	if err != nil || len(now) != 2 || now[0] <= 0 || now[0] > latest {
		return 0
	}
	return time.Duration(now[0])*time.Second + time.Duration(now[1])*time.Microsecond - (reply.Sent+reply.Received)/2
}

// compareRate reads the node's clock once more, half a second after the first time.
func (n *server) compareRate(ctx context.Context, first pool.Reply) {
	select {
	case <-time.After(500 * time.Millisecond):
	case <-ctx.Done():
		return
	}
	again, err := n.pool.Ask(ctx, "TIME")
	if err != nil || n.clock == 0 || clockOf(again[0]) == 0 {
		return
	}
	second := again[0]
	moved := (clockOf(second) - n.clock).Abs() - (first.Received-first.Sent+second.Received-second.Sent)/2
	n.rateOff = float64(max(0, moved)) / float64(second.Received-first.Sent)
}

// compare finds clocks that differ, servers with several addresses, and outages after restarts.
func compare(nodes []*server) {
	var clocks []time.Duration
	restarted := 0
	for _, n := range nodes {
		if n.clock != 0 {
			clocks = append(clocks, n.clock)
		}
		if n.quarantined() {
			restarted++
		}
		for _, other := range nodes {
			if id := n.info["run_id"]; n != other && strings.Trim(id, "0") != "" && id == other.info["run_id"] {
				n.duplicates = append(n.duplicates, other.pool.Name())
			}
		}
	}
	slices.Sort(clocks)
	for _, n := range nodes {
		if n.clock != 0 { // of two clocks, either may be wrong
			n.clockOff = max((n.clock - clocks[len(clocks)/2]).Abs(), (n.clock - clocks[(len(clocks)-1)/2]).Abs())
		}
		n.outage = restarted > len(nodes)-lease.Quorum(len(nodes))
	}
}

func (n *server) quarantined() bool { return errors.Is(n.failed["scripts"], pool.ErrRestarted) }

const (
	endsExclusion = "exclusion: two clients can hold a lock at once"
	endsAvailable = "availability: the node grants no locks"
	operations    = "https://github.com/redquorum/go-redlock/blob/main/docs/operations.md"
	allow         = "see " + operations + "#setting-up-nodes for the rights that this user needs"
)

func (n *server) findings() (found []Finding) {
	add := func(level Level, what, seen, endangers, fix string) {
		found = append(found, Finding{level, n.pool.Name(), what, strings.Join(strings.Fields(seen), " "), endangers, fix})
	}
	if err := n.failed["reach"]; err != nil {
		add(LevelError, "reach", err.Error(), "availability: fewer other nodes may fail",
			"check that the node runs, then its address, password, TLS and firewall")
		return found // nothing else is known
	}
	// INFO shows a negative uptime after the server's clock was set back.
	const century = 100 * 365 * 24 * 60 * 60
	uptime := time.Duration(min(max(n.number("uptime_in_seconds"), 0), century)) * time.Second
	seen := fmt.Sprintf("replies within %v", n.roundTrip.Round(time.Microsecond))
	if version := n.info["valkey_version"]; version != "" {
		seen += fmt.Sprintf(", Valkey %s, running for %v", version, uptime)
	} else if version := n.info["redis_version"]; version != "" {
		seen += fmt.Sprintf(", Redis %s, running for %v", version, uptime)
	}
	add(LevelOK, "reach", seen, "", "")
	if cmp.Or(n.info["redis_mode"], n.info["server_mode"]) == "sentinel" {
		add(LevelError, "role", "a Sentinel", endsAvailable, "list its master instead")
		return found // Everything else is a consequence.
	}
	if n.roundTrip > n.locker.Node.Timeout/6 {
		add(LevelWarning, "round-trip", fmt.Sprintf("%v, with a node timeout of %v", n.roundTrip, n.locker.Node.Timeout),
			"availability: on a bad day the replies come too late", "raise WithNodeTimeout, or use nodes that are closer")
	}
	if err := n.failed["scripts"]; errors.Is(err, pool.ErrTimeout) {
		add(LevelError, "scripts", err.Error(), endsAvailable, "raise WithNodeTimeout: connecting takes several round trips")
	} else if err != nil && !n.quarantined() {
		add(LevelError, "scripts", err.Error(), endsAvailable, "see "+operations+"#what-check-finds: a right, memory or replicas are missing")
	} else { // otherwise these may be its consequences
		if err := n.failed["fencing"]; err != nil && !n.quarantined() {
			add(LevelWarning, "fencing", err.Error(), "locks with WithFencing: the node does not grant them", allow)
		}
		if err := n.failed["channels"]; err != nil {
			add(LevelWarning, "channels", err.Error(), "speed: waiters poll, because they are not notified of releases", allow)
		}
		if err := n.failed["listing"]; err != nil {
			add(LevelInfo, "listing", err.Error(), "List and Watch: they cannot see the locks of this node", allow)
		}
	}
	if off := n.clockOff; off > time.Second+n.roundTrip {
		add(LevelWarning, "clock", fmt.Sprintf("off by %v from most other nodes", off),
			endsExclusion+" when the clock is set forward, because keys expire by it; also the order of fencing numbers, after a node has lost its counters",
			"run an NTP client on the node, and let it slew the clock, not step it")
	}
	if n.rateOff > 0.01 {
		add(LevelWarning, "clock", fmt.Sprintf("its rate differs from that of this machine's clock by %.1f %% or more", 100*n.rateOff),
			endsExclusion+" if rates differ by more than WithDriftFactor",
			"limit how fast NTP slews clocks (maxslewrate of chronyd), on nodes and clients")
	}
	if err := n.failed["info"]; err != nil {
		add(LevelInfo, "info", err.Error(), "nothing by itself, but Check cannot see role, eviction, persistence and more", allow)
		return found // the rest depends on it
	}

	switch {
	case n.info["role"] != "master":
		add(LevelError, "role", "a replica", endsAvailable, "list its master instead; or run REPLICAOF NO ONE, if neither a Sentinel nor anybody else uses it")
	case n.info["cluster_enabled"] == "1":
		add(LevelError, "role", "a node of a Redis Cluster", endsAvailable, "use independent servers, with cluster-enabled no")
	case n.number("connected_slaves") > 0:
		add(LevelWarning, "role", "a master with replicas", endsExclusion+" if a replica that lags behind becomes the master",
			"remove the replicas, or make sure that nothing can promote them")
	}
	if len(n.duplicates) > 0 {
		add(LevelError, "duplicate", "the same server as "+strings.Join(n.duplicates, ", "),
			"exclusion, if other libraries lock here: they give this server several votes. go-redlock gives it one, so fewer other nodes may fail", "list each server once")
	}
	if policy := n.info["maxmemory_policy"]; policy != "noeviction" && n.number("maxmemory") > 0 {
		add(LevelError, "eviction", policy+" with maxmemory "+n.info["maxmemory"], endsExclusion+" when a key is evicted",
			"use a server that is no cache; or CONFIG SET maxmemory-policy noeviction, and a full server refuses all writes")
	}
	if n.quarantined() {
		level, endangers := LevelWarning, "availability: fewer other nodes may fail until then"
		if n.outage {
			level, endangers = LevelError, "availability: too few nodes grant locks"
		}
		add(level, "uptime", fmt.Sprintf("grants no locks yet, because it restarted, or the address leads to another server (running for %v, restart guard %v)",
			uptime, n.locker.Node.RestartGuard), endangers, "wait, and restart nodes one at a time")
	}
	if n.locker.Node.RestartGuard > 0 {
		return found // it covers what a restart forgets
	}
	if uptime < max(n.locker.Lock.TTL, time.Minute) {
		add(LevelWarning, "uptime", fmt.Sprintf("restarted %v ago", uptime), endsExclusion+" if the node has forgotten one",
			"use WithRestartGuard in every client, and restart nodes one at a time")
	}
	if seen := n.forgets(); seen != "" {
		add(LevelWarning, "persistence", seen, endsExclusion+" after a restart of this node",
			"use WithRestartGuard in every client; or CONFIG SET appendonly yes, appendfsync always and no-appendfsync-on-rewrite no. "+
				"Only then change redis.conf: a server that restarts with a new appendonly yes has lost its data")
	}
	return found
}

func (n *server) number(field string) int64 {
	number, _ := strconv.ParseInt(n.info[field], 10, 64)
	return number
}

// forgets returns why the node may forget locks when it restarts.
func (n *server) forgets() string {
	sync, skip := n.info["appendfsync"], n.info["no-appendfsync-on-rewrite"]
	switch {
	case n.info["aof_enabled"] != "1":
		return "no append-only file: a restart forgets locks"
	case sync != "always":
		return "appendfsync " + cmp.Or(sync, "cannot be read") + ": a crash forgets the latest locks"
	case skip != "no":
		return "no-appendfsync-on-rewrite " + cmp.Or(skip, "cannot be read") + ": a crash during a save forgets the latest locks"
	case n.info["aof_rewrite_in_progress"] == "1", n.info["aof_rewrite_scheduled"] == "1", n.info["aof_last_bgrewrite_status"] == "err":
		// INFO does not tell the first rewrite from the others.
		return "the append-only file is being rewritten, or that failed: during the first rewrite, a crash forgets all locks"
	}
	return ""
}
