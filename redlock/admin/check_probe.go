package admin

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/node/survey"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/pool"
)

// server is what Check knows of a server.
type server struct {
	node   node.Node
	pool   *pool.Pool
	key    string // of a lock that belongs to this server
	locker *node.Set

	failed       map[string]error // why it does not do something, by the word of the finding
	roundTrip    time.Duration    // the shortest
	info         info.Fields      // fields of INFO, appendfsync and no-appendfsync-on-rewrite
	infoInScript info.Fields      // as the trial "confirmation" has seen it
	clock        survey.Reading
	watches      string        // the name of a Sentinel's master, if it has only one
	triedAt      time.Duration // when it replied to the first trial, which shows a pause

	// These follow from what all servers have shown.
	crew       *crew // of its node
	fitting    guard // the one to advise
	sinceTried time.Duration
	clockOff   time.Duration // how far its clock is from those of most nodes
	rateOff    float64       // by how much its clock's rate differs from ours, at the least
	duplicates []string      // other addresses of this server
	repeated   bool          // one of them comes earlier in the list
	outage     bool          // so many nodes are in quarantine that nobody can acquire a lock
}

// trial is a call, and the word under which its failure is noted.
type trial struct {
	what string
	call *scripts.Call
}

func (n *server) trials(name string) []trial {
	const ttl = 2 * time.Second
	keys, value := []string{n.key}, token.New(n.locker.Lock.Owner, lease.Unmarked)
	fencing := scripts.Fencing{Least: 1, TTL: ttl}
	share := scripts.Share(n.key, value, ttl)
	share.Bare = nil // It would hide that the key of waiting writers is forbidden.
	return []trial{
		{"scripts", scripts.Acquire(keys, value, ttl, scripts.Fencing{})},
		{"scripts", scripts.Renew(keys, value, 2*ttl, scripts.Fencing{})}, // or there may be nothing to do
		{"channels", scripts.Join(keys[0], name, 0, ttl, false)},
		{"channels", scripts.Leave(keys[0], name, ttl)},
		{"fencing", scripts.Acquire(keys, value, ttl, fencing)},
		{"scripts", scripts.Release(keys, value, 0)},
		{"shared", share},
		{"shared", scripts.ReleaseShare(n.key, value)},
		{"listing", scripts.Scan(scripts.FirstPage, name, 1)},
		{"confirmation", scripts.ConfirmInfo(n.key)},
		{"guardable", scripts.Guardable(n.key)},
	}
}

// try uses the scripts on every server, by itself.
func (a *Admin) try(ctx context.Context, servers []*server, name string) error {
	trials := make([][]trial, len(servers))
	for i, n := range servers {
		trials[i] = n.trials(name)
	}
	for step, t := range trials[0] {
		requests := make([]request, len(servers))
		for i, n := range servers {
			requests[i] = request{n.node.Route(n.key), trials[i][step].call}
		}
		results, err := a.send(ctx, requests, "check", name)
		if err != nil {
			return err
		}
		for i, n := range servers {
			n.failed[t.what] = cmp.Or(n.failed[t.what], results[i].Err)
			if t.what == "confirmation" {
				text, _ := redis.String(results[i].Reply, results[i].Err)
				n.infoInScript = info.Parse(text)
			}
			n.triedAt = cmp.Or(n.triedAt, a.locker.Clock.Elapsed())
		}
	}
	return nil
}

// examine reads what the node says of itself.
func (n *server) examine(ctx context.Context, channel string) {
	// Old servers take one setting at a time, and a pattern could return passwords.
	replies, err := n.pool.Ask(ctx, "TIME", "INFO", "CONFIG GET appendfsync", "CONFIG GET no-appendfsync-on-rewrite",
		"PUBLISH "+channel+" check", "PUBSUB NUMSUB "+channel, "SUBSCRIBE "+channel)
	if err == nil && refusal.Of(replies[0].Err) == refusal.LoggedOut {
		err = replies[0].Err
	}
	if errors.Is(err, io.EOF) { // Some proxies hang up at a command that they do not know.
		if pong, failed := n.pool.Ask(ctx, "PING"); failed == nil && pong[0].Err == nil {
			n.roundTrip, n.failed["info"] = pong[0].Received-pong[0].Sent, errors.New("the server hangs up when asked about itself, as some proxies do")
			n.failed["channels"] = n.failed["info"]
			return
		}
	}
	if err != nil {
		n.failed["reach"] = err
		return
	}
	n.roundTrip = n.locker.Node.Timeout
	for _, r := range replies {
		n.roundTrip = min(n.roundTrip, r.Received-r.Sent)
	}
	n.clock = survey.ReadClock(replies[0])
	n.compareRate(ctx, replies[0])
	text, err := redis.String(replies[1].Value, replies[1].Err)
	n.info = info.Parse(text)
	for _, r := range replies[2:4] {
		setting, _ := redis.StringMap(r.Value, r.Err) // missing if this user may not read it
		maps.Copy(n.info, setting)
	}
	n.failed["info"], n.failed["channels"] = err, cmp.Or(n.failed["channels"], replies[4].Err, replies[5].Err, replies[6].Err)
	if n.isSentinel() {
		n.watches = n.soleMasterName(ctx)
	}
}

// soleMasterName returns "" unless a Sentinel shows exactly one master.
func (n *server) soleMasterName(ctx context.Context) string {
	replies, err := n.pool.Ask(ctx, "SENTINEL MASTERS")
	if err != nil {
		return ""
	}
	watched, _ := redis.Values(replies[0].Value, replies[0].Err)
	if len(watched) != 1 {
		return ""
	}
	fields, _ := redis.StringMap(watched[0], nil)
	return oneLine(fields["name"])
}

// compareRate reads the node's clock once more, half a second after the first time.
func (n *server) compareRate(ctx context.Context, first pool.Reply) {
	select {
	case <-time.After(500 * time.Millisecond):
	case <-ctx.Done():
		return
	}
	again, err := n.pool.Ask(ctx, "TIME")
	if err != nil {
		return
	}
	if second := survey.ReadClock(again[0]); n.clock.Offset != 0 && second.Offset != 0 {
		moved := (second.Offset - n.clock.Offset).Abs() - n.clock.Margin - second.Margin
		n.rateOff = float64(max(0, moved)) / float64(again[0].Received-first.Sent)
	}
}

// compare finds clocks that differ, servers with several addresses, and outages after restarts.
func compare(nodes []*server) {
	var clocks []time.Duration
	restarted, votes := countNodes(nodes, (*server).quarantined), len(nodes[0].locker.Nodes)
	for i, n := range nodes {
		if n.clock.Offset != 0 {
			clocks = append(clocks, n.clock.Offset)
		}
		for j, other := range nodes {
			if id := n.info["run_id"]; n.node != other.node && info.IsID(id) && id == other.info["run_id"] {
				n.duplicates = append(n.duplicates, other.node.Name())
				n.repeated = n.repeated || j < i
			}
		}
	}
	slices.Sort(clocks)
	for _, n := range nodes {
		if n.clock.Offset != 0 { // of two clocks, either may be wrong
			n.clockOff = max((n.clock.Offset - clocks[len(clocks)/2]).Abs(), (n.clock.Offset - clocks[(len(clocks)-1)/2]).Abs())
		}
		n.outage = restarted > votes-lease.Quorum(votes)
	}
}

func (n *server) quarantined() bool { return errors.Is(n.failed["scripts"], pool.ErrRestarted) }
