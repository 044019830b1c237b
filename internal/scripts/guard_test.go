package scripts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

func TestTheGuardRefusesAnUnfitServerAndWritesNothing(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		call := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Hour}.Protect(scripts.Acquire(n.keys("a"), "token", time.Hour, scripts.Fencing{}))
		n.names[call.Args[2].(string)] = "marker"
		for info, want := range map[string]string{
			`{err = 'denied'}`:                 "NOGUARD the failover guard cannot work: scripts may not call INFO",
			`'role:master'`:                    "no replication id",
			`'role:master master_replid:0000'`: "no replication id",
			`'role:slave master_replid:12ab'`:  "READONLY",
		} {
			source := strings.Replace(call.Script.Source, "redis.pcall('INFO', 'replication')", info, 1)
			_, err := n.conn.Do("EVAL", append([]any{source}, call.Args...)...)
			require.ErrorContains(n.t, err, want)
		}
		if n.embedded == nil {
			_, err := n.eval(n.login("~*", "+@all", "-info"), call)
			require.ErrorContains(n.t, err, "scripts may not call INFO")
		}
		require.Empty(n.t, n.state())
	})
}

func TestAMarkerFromTheFuturePausesNoLongerThanUsual(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		call := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Hour}.Check()
		n.names[call.Key] = "marker"
		check := func() scripts.GuardState {
			reply, err := n.eval(n.conn, call)
			require.NoError(n.t, err)
			state, err := scripts.ParseGuard(reply)
			require.NoError(n.t, err)
			return state
		}
		future := check().ID + " 99999999999999"
		n.do("SET", call.Key, future)
		require.Equal(n.t, time.Hour, check().Left)
		require.NotContains(n.t, n.state()["marker"], future)
	})
}

// The script has a shortcut for the usual case, which must never decide otherwise than the rest.
func TestTheGuardGrantsOnlyToTheMasterInItsMarkerAfterThePause(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		const now, pause = 1_700_000_000_500, 10_000 // ms
		id, other := strings.Repeat("a1", 20), strings.Repeat("a1", 19)+"a2"
		guard := scripts.Guard{KeyPrefix: n.prefix, Pause: pause * time.Millisecond}
		for name, test := range map[string]struct {
			role, marked string
			age          int64
			epoch        uint64
			refusal      string
		}{
			"long after the pause":     {role: "master", marked: id, age: 2 * pause},
			"at its end":               {role: "master", marked: id, age: pause},
			"just before its end":      {role: "master", marked: id, age: pause - 1, refusal: "PAUSED 1"},
			"the marker of another":    {role: "master", marked: other, age: 2 * pause, refusal: "PAUSED 10000"},
			"that of a part of its id": {role: "master", marked: id[:39], age: 2 * pause, refusal: "PAUSED 10000"},
			"a replica of that master": {role: "slave", marked: id, age: 2 * pause, refusal: "READONLY"},
			"another term":             {role: "master", marked: id, age: 2 * pause, epoch: 1, refusal: "PAUSED 10000"},
		} {
			call := guard.InTerm(guard.Protect(scripts.Acquire(n.keys(name), "token", time.Hour, scripts.Fencing{})), scripts.Term{Epoch: test.epoch})
			n.do("SET", guard.Keys()[0], fmt.Sprint(test.marked, " ", now-test.age))
			n.do("DEL", guard.Keys()[1])
			source := strings.NewReplacer(
				"redis.pcall('INFO', 'replication')", fmt.Sprintf(`'role:%s\r\nmaster_replid:%s\r\nmaster_replid2:%s\r\n'`, test.role, id, other),
				"redis.pcall('TIME')", fmt.Sprintf("{'%d', '%d'}", now/1000, now%1000*1000),
			).Replace(call.Script.Source)
			if _, err := n.conn.Do("EVAL", append([]any{source}, call.Args...)...); test.refusal == "" {
				require.NoError(n.t, err, name)
			} else {
				require.ErrorContains(n.t, err, test.refusal, name)
			}
		}
	})
}

func TestAnotherTermBeginsOnePause(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		guard := scripts.Guard{KeyPrefix: n.prefix, Pause: time.Hour}
		pauses := func(call *scripts.Call) bool {
			reply, err := n.eval(n.conn, call)
			require.NoError(n.t, err)
			state, err := scripts.ParseGuard(reply)
			require.NoError(n.t, err)
			n.do("SET", call.Key, state.ID+" 0") // ends the pause
			return state.Left > 0
		}
		inTerm := func(epoch uint64, runID string) *scripts.Call {
			return guard.InTerm(guard.Check(), scripts.Term{Epoch: epoch, RunID: runID})
		}
		require.True(n.t, pauses(guard.Check()), "the first use")
		require.False(n.t, pauses(inTerm(0, "")), "a group that has had no failover")
		for _, call := range []*scripts.Call{inTerm(2, ""), inTerm(1, ""), inTerm(0, ""), inTerm(0, "a"), inTerm(0, "b")} {
			require.True(n.t, pauses(call), call.Args)
			require.False(n.t, pauses(guard.Check()), "a client without witnesses")
			require.False(n.t, pauses(call), call.Args)
		}
	})
}

func TestAKeyOutlastsItsLockButIsNotProlongedThen(t *testing.T) {
	guarded := func(build func([]string, string, time.Duration, scripts.Fencing) *scripts.Call) func(func(...string) []string) *scripts.Call {
		return func(keys func(...string) []string) *scripts.Call {
			return scripts.Guard{Linger: time.Hour}.Protect(build(keys("a"), "me", 2*time.Hour, scripts.Fencing{}))
		}
	}
	held, lingering := map[string]string{"a": "me for 2h0m0s"}, map[string]string{"a": "me for 30m0s"}
	play(t, []scene{
		{name: "in time", given: held, call: guarded(scripts.Renew), want: scripts.Ours, then: map[string]string{"a": "me for 3h0m0s"}},
		{name: "renewed late", given: lingering, call: guarded(scripts.Renew), want: scripts.Missing},
		{name: "resumed late", given: lingering, call: guarded(scripts.AcquireAgain), want: scripts.Acquired{Held: []int{0}}},
	})
}

func TestACheckHasNoEffectAndYetIgnoresAKeyThatOnlyLingers(t *testing.T) {
	guard := scripts.Guard{Pause: time.Minute, Linger: time.Second}
	reader := scripts.RenewShare("a", "token", 0)
	for _, check := range []*scripts.Call{scripts.Renew([]string{"a"}, "token", 0, scripts.Fencing{Least: 1}), reader, reader.Bare} {
		protected := guard.Protect(check)
		require.Zero(t, protected.Effect)
		require.Equal(t, []any{"token", int64(0), "", int64(1000)}, protected.Args[len(protected.Args)-4:])
	}
}
