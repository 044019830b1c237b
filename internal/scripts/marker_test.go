package scripts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/anyreply"
)

// This file tests the marker as the clients of several plain addresses use it.

var (
	runID         = strings.Repeat("b2", 20)
	replicationID = strings.Repeat("a1", 20)
	noID          = strings.Repeat("0", 40)
)

// shownServer is what INFO tells a script of its server.
type shownServer struct {
	formerID string // formerID is the replication id before a promotion.
	backlog  int
}

// eval runs a call with that INFO in place of the node's own.
func (s shownServer) eval(n *node, call *scripts.Call) (any, error) {
	replication := fmt.Sprintf(`'role:master\r\nmaster_replid:%s\r\nmaster_replid2:%s\r\nrepl_backlog_active:%d\r\n'`, replicationID, s.formerID, s.backlog)
	source := strings.NewReplacer(
		"redis.pcall('INFO', 'replication')", replication,
		"redis.pcall('INFO', 'server')", `'run_id:`+runID+`\r\n'`,
	).Replace(call.Script.Source)
	return n.conn.Do("EVAL", append([]any{source}, call.Args...)...)
}

func (s shownServer) check(n *node, guard scripts.Guard) scripts.GuardState {
	reply, err := s.eval(n, guard.Check().OnServer(noID, scripts.Marker{}))
	require.NoError(n.t, err)
	state, err := scripts.ParseGuard(reply)
	require.NoError(n.t, err)
	return state
}

func TestTheMarkerNamesTheRunIDUnlessAPromotionShows(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		guard := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Hour}
		plain, promoted := shownServer{formerID: noID}, shownServer{formerID: runID}

		for name, test := range map[string]struct {
			server       shownServer
			marked, want string
			pauses       bool
		}{
			"the marker of another":     {server: plain, marked: "c3", want: runID, pauses: true},
			"its own":                   {server: plain, marked: runID, want: runID},
			"that of a failover guard":  {server: plain, marked: replicationID, want: replicationID},
			"its own before a failback": {server: promoted, marked: runID, want: replicationID, pauses: true},
			"its own after a promotion": {server: promoted, marked: replicationID, want: replicationID},
		} {
			n.do("SET", guard.Keys()[0], test.marked+" 0")
			state := test.server.check(n, guard)
			require.Equal(n.t, test.want, state.ID, name)
			require.Equal(n.t, test.pauses, state.Left > 0, name)
		}
	})
}

func TestAFailoverGuardTakesOverTheMarkerWithoutAPause(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		guard := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Hour}
		marker := guard.Keys()[0]

		for _, call := range []*scripts.Call{guard.Check(), guard.Check().OrID(runID)} {
			for formerID, pauses := range map[string]bool{noID: false, runID: true} {
				n.do("SET", marker, runID+" 7")
				reply, err := shownServer{formerID: formerID}.eval(n, call)
				require.NoError(n.t, err)
				state, err := scripts.ParseGuard(reply)
				require.NoError(n.t, err)
				require.Equal(n.t, pauses, state.Left > 0, "only a promotion begins a pause")

				stored, err := redis.String(n.conn.Do("GET", marker))
				require.NoError(n.t, err)
				require.Regexp(n.t, "^"+replicationID, stored)
				require.Equal(n.t, !pauses, strings.HasSuffix(stored, " 7"), stored)
			}
		}
	})
}

func TestASettledMarkerIsEnoughOnlyWhileItStays(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		guard := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Minute}
		server, marker := shownServer{formerID: noID}, guard.Keys()[0]
		// Any look at INFO would show this server that the marker is not its own.
		stranger := shownServer{formerID: runID}
		acquire := func(on shownServer, g scripts.Guard, name string, known scripts.Marker) error {
			_, err := on.eval(n, g.Protect(scripts.Acquire(n.keys(name), "token", time.Hour, scripts.Fencing{})).OnServer(noID, known))
			return err
		}

		young := server.check(n, guard).Marker
		require.ErrorContains(n.t, acquire(server, guard, "a", young), "PAUSED", "a marker whose pause is not over")

		n.do("SET", marker, runID+" 0")
		settled := server.check(n, guard).Marker
		require.NoError(n.t, acquire(stranger, guard, "b", settled))

		longer := scripts.Guard{KeyPrefix: n.prefix, Pause: 100 * 365 * 24 * time.Hour}
		require.ErrorContains(n.t, acquire(server, longer, "c", settled), "PAUSED", "a call with a longer pause")

		n.do("DEL", marker)
		require.ErrorContains(n.t, acquire(server, guard, "d", settled), "PAUSED", "a flush")
		require.ErrorContains(n.t, acquire(server, guard, "d", settled), "PAUSED", "the marker that was written after it")
	})
}

// A replica has a copy of the marker, and could hand that back without the latest locks.
func TestAServerThatHasHadAReplicaSettlesNoMarker(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		guard := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Minute}
		n.do("SET", guard.Keys()[0], runID+" 0")

		require.NotZero(n.t, shownServer{formerID: noID}.check(n, guard).Marker)
		require.Equal(n.t, scripts.GuardState{ID: runID}, shownServer{formerID: noID, backlog: 1}.check(n, guard))
	})
}

func TestThePatternsOfTheGuardMatchItsPrefixLiterally(t *testing.T) {
	guard := scripts.Guard{KeyPrefix: "a*[b]:"}
	require.Equal(t, `~redlock:guard:a\*\[b]:`, guard.Patterns(false, false))
	require.Equal(t, `~redlock:guard:a\*\[b]: ~redlock:called:a\*\[b]:~redlock:term`, guard.Patterns(true, false))
}

func FuzzParseGuard(f *testing.F) {
	anyreply.Seed(f)
	f.Add([]byte("\x06\x04\x01\x01\x03\x01a\x03\x01b\x01\x02"), uint8(0)) // a legal one
	f.Fuzz(func(t *testing.T, data []byte, _ uint8) {
		reply := anyreply.Of(data, 2)
		state, err := scripts.ParseGuard(reply)
		if err != nil {
			require.Zero(t, state)
			requireRefused(t, err, "guard")
			return
		}
		require.GreaterOrEqual(t, state.Left, time.Duration(0))
		require.Equal(t, []byte(state.ID), reply.([]any)[1])
	})
}

func FuzzParseRole(f *testing.F) {
	anyreply.Seed(f)
	f.Fuzz(func(t *testing.T, data []byte, _ uint8) {
		reply := anyreply.Of(data, 2)
		if role := scripts.ParseRole(reply); role != 0 {
			require.Equal(t, int64(role), reply)
		}
	})
}
