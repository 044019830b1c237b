package lease_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/testkit/rules"
)

// A scenario is a paragraph of a file in testdata, with lines of the form "time event -flags => state;
// command". The nodes are a, b and c, the TTL is 10 s and the drift 1.6 s. An event is a call of the
// lease, or a node's reply to the oldest command that it has not answered. With -previous N, the first
// line adds N nodes as the previous list of a client that is moving. It can also set -nodes, -reader
// and -no-refill. Every node has a guard.
//
// The event "pauses" changes nothing. It asks whether a refill would pass a pause of that node.
type scenario struct {
	lease  *lease.Lease
	unread [lease.MaxNodes][]lease.Command
}

// start keeps the scenario's time away from 0, which is no time.
const start = time.Hour

var (
	replies = map[string]lease.Result{
		"agrees": lease.Done, "refuses": lease.Taken, "has-no-key": lease.Missing,
		"errs": lease.Failed, "never-got-it": lease.Unsent, "disconnects": lease.Unknown,
	}
	opNames = map[lease.Op]string{
		lease.Acquire: "acquire", lease.Resume: "resume", lease.Renew: "renew", lease.Refill: "refill",
		lease.Confirm: "confirm", lease.Release: "release", lease.Check: "check",
	}
)

func (s *scenario) play(t *testing.T, words []string) string {
	since, err := time.ParseDuration(words[0])
	require.NoError(t, err)
	event, flags, node := words[1], words[2:], -1
	if len(event) == 1 {
		node = int(event[0] - 'a')
		event, flags = words[2], words[3:]
	}
	var reply lease.Reply
	f := flag.NewFlagSet(event, flag.ContinueOnError)
	f.Uint64Var(&reply.Number, "number", 0, "the node's fencing counter")
	f.Uint64Var(&reply.Server, "server", 0, "the server that has replied")
	previous := f.Int("previous", 0, "")
	nodes := f.Int("nodes", 3, "")
	first := lease.Lease{TTL: 10 * time.Second, Drift: 1600 * time.Millisecond, Guarded: true}
	f.BoolVar(&first.Shared, "reader", false, "")
	f.BoolVar(&first.NoRefill, "no-refill", false, "")
	lostAt := f.Duration("since", 0, "when the pause began")
	guard := f.Duration("guard", first.TTL, "")
	require.NoError(t, f.Parse(flags))
	if s.lease == nil {
		s.begin(&first, *nodes, *previous)
	}

	if event == "pauses" {
		if s.lease.Pass(node).Admits(start+since, lease.Pause{LostAt: start + *lostAt, Guard: *guard}) {
			return s.state() + "; the refill passes"
		}
		return s.state() + "; the refill waits"
	}

	var c lease.Command
	if now := start + since; node < 0 {
		c = s.call(t, now, event)
	} else {
		c = s.hear(t, now, node, event, reply)
	}
	for to := range c.To.All {
		s.unread[to] = append(s.unread[to], c)
	}
	return s.state() + describe(c)
}

func (s *scenario) begin(l *lease.Lease, nodes, previous int) {
	l.Lists = lease.Lists{Current: lease.First(nodes), Previous: lease.First(nodes+previous) &^ lease.First(nodes)}
	l.Nodes = make([]lease.Node, l.Lists.Size())
	for list := range l.Lists.All {
		if list.Len() == 1 {
			l.Restores |= list
		}
	}
	s.lease = l
}

func (s *scenario) call(t *testing.T, now time.Duration, event string) lease.Command {
	if event == "release" {
		return s.lease.Release(now, 0)
	}
	calls := map[string]func(time.Duration) lease.Command{
		"acquire": s.lease.Acquire, "renew": s.lease.Renew, "check": s.lease.Check, "resume": s.lease.Resume, "accept": s.lease.Accept,
	}
	require.Contains(t, calls, event)
	return calls[event](now)
}

func (s *scenario) hear(t *testing.T, now time.Duration, node int, event string, reply lease.Reply) lease.Command {
	if event == "is-retried" {
		return s.lease.Retry(now, node)
	}
	require.NotEmpty(t, s.unread[node], "the node has no command")
	c := s.unread[node][0]
	if event == "times-out" {
		return s.lease.TimedOut(now, node, c)
	}
	require.Contains(t, replies, event)
	reply.Result = replies[event]
	s.unread[node] = s.unread[node][1:]
	return s.lease.Answer(now, node, c, reply)
}

func (s *scenario) state() string {
	l := s.lease
	switch {
	case l.Phase == lease.Held && l.Number != 0:
		return fmt.Sprint("held until ", l.Deadline()-start, " as number ", l.Number)
	case l.Phase == lease.Held:
		return fmt.Sprint("held until ", l.Deadline()-start)
	case l.Phase != lease.Ended:
		return "open"
	case !l.Released:
		return "ended"
	}
	var left lease.Set
	for node := range l.Nodes {
		if !l.Clean(node) {
			left |= 1 << node
		}
	}
	if left == 0 {
		return "clean"
	}
	return "keys may be on" + names(left)
}

func describe(c lease.Command) string {
	switch {
	case c.To == 0:
		return ""
	case c.InPause && c.Number != 0:
		return fmt.Sprint("; restore", names(c.To), " for ", c.TTL, " with number ", c.Number)
	case c.InPause:
		return fmt.Sprint("; restore", names(c.To), " for ", c.TTL)
	case c.Op == lease.Refill:
		return fmt.Sprint("; refill", names(c.To), " for ", c.TTL)
	case c.Op == lease.Confirm:
		return fmt.Sprint("; confirm ", c.Number, " on", names(c.To))
	}
	return "; " + opNames[c.Op] + names(c.To)
}

func names(nodes lease.Set) string {
	var text strings.Builder
	for node := range nodes.All {
		fmt.Fprintf(&text, " %c", 'a'+node)
	}
	return text.String()
}

func TestEveryRuleHoldsInItsScenarios(t *testing.T) {
	rules.Test(t, func() rules.Play { return new(scenario).play })
}
