package scripts_test

import (
	"crypto/sha1"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	mine   = "token.owner"
	hour   = time.Hour
	limit  = int64(1 << 53) // a Lua number is exact below
	ahead  = int64(4e15)    // of every node's clock
	broken = "fencing counter is not a number"
)

type (
	state = map[string]string
	keys  = func(...string) []string
)

// acquire makes the call of most scenes: an hour for me.
func acquire(names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call { return scripts.Acquire(k(names...), mine, hour, scripts.Fencing{}) }
}

// again and fresh are acquire for a token that must hold all the keys already,
// or none of them.
func again(names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call {
		return scripts.AcquireAgain(k(names...), mine, hour, scripts.Fencing{Least: ahead, TTL: 24 * hour})
	}
}

func fresh(names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call { return scripts.AcquireNew(k(names...), mine, hour, scripts.Fencing{}) }
}

func fenced(least int64, names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call {
		return scripts.Acquire(k(names...), mine, hour, scripts.Fencing{Least: least, TTL: 24 * hour})
	}
}

func renew(names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call { return scripts.Renew(k(names...), mine, hour, scripts.Fencing{}) }
}

func release(names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call { return scripts.Release(k(names...), mine, 0) }
}

func confirm(number int64, names ...string) func(keys) *scripts.Call {
	return func(k keys) *scripts.Call {
		return scripts.Confirm(k(names...), mine, scripts.Fencing{Least: number, TTL: 24 * hour})
	}
}

func granted(fence int64) scripts.Acquired { return scripts.Acquired{Granted: true, Fence: fence} }

// refused is what is said of holders whose tokens are not ours, as "other".
func refused(wait time.Duration, held ...int) scripts.Acquired {
	return refusedFor("other", wait, held...)
}

// refusedFor is what is said of a value of another library.
func refusedFor(value string, wait time.Duration, held ...int) scripts.Acquired {
	id := fmt.Sprintf("%.6x", sha1.Sum([]byte(value)))
	return scripts.Acquired{Wait: wait, Held: held, Foreign: true, ID: id}
}

// heldBy is what is said of a holder with a token as this library makes them.
func heldBy(owner string, wait time.Duration, held ...int) scripts.Acquired {
	refusal := scripts.Acquired{Wait: wait, Owner: owner, Held: held}
	if owner != "" {
		refusal.ID = "abcdefghijkl"
		refusal.Mark = 'v' // The random part of the tests' tokens ends with it.
	}
	return refusal
}

func TestAcquire(t *testing.T) {
	play(t, []scene{
		{
			name: "gives a free key to the token, with a TTL",
			call: acquire("a"),
			want: granted(0),
			then: state{"a": mine + " for 1h0m0s"},
		},
		{
			name:  "gives several free keys at once and touches no other",
			given: state{"d": "other for 2h0m0s"},
			call:  acquire("a", "b", "c"),
			want:  granted(0),
			then:  state{"a": mine + " for 1h0m0s", "b": mine + " for 1h0m0s", "c": mine + " for 1h0m0s", "d": "other for 2h0m0s"},
		},
		{
			name:  "grants what is ours already and begins the TTL anew",
			given: state{"a": mine + " for 10m0s"},
			call:  acquire("a", "b"),
			want:  granted(0),
			then:  state{"a": mine + " for 1h0m0s", "b": mine + " for 1h0m0s"},
		},
		{
			// A refill whose connection broke may be executed after a later
			// renewal, which has been counted.
			name:  "never shortens a TTL of ours",
			given: state{"a": mine + " for 2h0m0s", "b": mine + " for 10m0s"},
			call:  acquire("a", "b"),
			want:  granted(0),
			then:  state{"a": mine + " for 2h0m0s", "b": mine + " for 1h0m0s"},
		},
		{
			name:  "again: grants what is ours, and counts on",
			given: state{"a": mine + " for 10m0s"},
			call:  again("a"),
			want:  granted(ahead),
			then:  state{"a": mine + " for 1h0m0s", "a#": fmt.Sprint(ahead) + " for 24h0m0s"},
		},
		{
			name:  "again: brings nothing back",
			given: state{"a": mine + " for 10m0s"},
			call:  again("a", "b"),
			want:  heldBy("", 0, 1),
		},
		{
			name:  "again: refuses what others hold",
			given: state{"a": "other for 30m0s"},
			call:  again("a"),
			want:  refused(30*time.Minute, 0),
		},
		{
			name: "new: gives a free key",
			call: fresh("a"),
			want: granted(0),
			then: state{"a": mine + " for 1h0m0s"},
		},
		{
			name:  "new: refuses a key that holds this very token",
			given: state{"b": mine + " for 10m0s"},
			call:  fresh("a", "b"),
			want:  refusedFor(mine, 10*time.Minute, 1),
		},
		{
			name:  "gives a key of ours a TTL that has lost its own",
			given: state{"a": mine + " for ever"},
			call:  acquire("a"),
			want:  granted(0),
			then:  state{"a": mine + " for 1h0m0s"},
		},
		{
			name:  "refuses what another holds and says for how long",
			given: state{"a": "other for 30m0s"},
			call:  acquire("a"),
			want:  refused(30*time.Minute, 0),
		},
		{
			name:  "says who the holder is, if that has a label",
			given: state{"a": "abcdefghijklmnopqrstuv.someone for 30m0s"},
			call:  acquire("a"),
			want:  heldBy("someone", 30*time.Minute, 0),
		},
		{
			name:  "says if one of the holders is foreign",
			given: state{"a": "abcdefghijklmnopqrstuv. for 30m0s", "b": "other for 30m0s"},
			call:  acquire("a", "b"),
			want:  refused(30*time.Minute, 0, 1),
		},
		{
			name:  "takes an empty value for a holder",
			given: state{"a": " for 30m0s"},
			call:  acquire("a"),
			want:  refusedFor("", 30*time.Minute, 0),
		},
		{
			name:  "takes no free key if another is held",
			given: state{"b": "other for 30m0s"},
			call:  acquire("a", "b", "c"),
			want:  refused(30*time.Minute, 1),
		},
		{
			name:  "does not renew what is ours if another is held",
			given: state{"a": mine + " for 10m0s", "b": "other for 30m0s"},
			call:  acquire("a", "b"),
			want:  refused(30*time.Minute, 1),
		},
		{
			name:  "names all held keys and the longest TTL",
			given: state{"a": "other for 30m0s", "c": "other for 2h0m0s", "d": "third for 10m0s"},
			call:  acquire("a", "b", "c", "d"),
			want:  refused(2*hour, 0, 2, 3),
		},
		{
			name:  "waits for ever for a holder without expiry",
			given: state{"a": "other for ever"},
			call:  acquire("a"),
			want:  refused(scripts.Forever, 0),
		},
		{
			name:  "waits for ever if one of several holders has no expiry",
			given: state{"a": "other for 2h0m0s", "b": "other for ever", "c": "other for 30m0s"},
			call:  acquire("a", "b", "c"),
			want:  refused(scripts.Forever, 0, 1, 2),
		},
		{
			name:  "fails on a key of the wrong type and changes nothing",
			given: state{"b": alist},
			call:  acquire("a", "b", "c"),
			err:   "WRONGTYPE",
		},
		{
			name:  "fails on a key of the wrong type behind one that is held",
			given: state{"a": "other for 30m0s", "b": alist},
			call:  acquire("a", "b"),
			err:   "WRONGTYPE",
		},
		{
			name: "refuses a TTL of nothing and changes nothing",
			call: func(k keys) *scripts.Call { return scripts.Acquire(k("a", "b"), mine, 0, scripts.Fencing{}) },
			err:  "expire",
		},
	})
}

func TestAcquireCountsInMilliseconds(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		_, err := n.eval(n.conn, scripts.Acquire(n.keys("a"), mine, 654_321*time.Millisecond, scripts.Fencing{}))
		require.NoError(n.t, err)
		left, ok := n.do("PTTL", n.keys("a")[0]).(int64)
		require.True(n.t, ok)
		assert.LessOrEqual(n.t, left, int64(654_321))
		assert.Greater(n.t, left, int64(600_000), "or this machine stood still for a minute")
	})
}

// The most names that a lock may have is 128, and all of them may be held.
func TestAcquireOfManyKeysNamesAllThatAreHeld(t *testing.T) {
	const most = 128
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		given, want := state{}, refused(hour)
		names := make([]string, most)
		for i := range names {
			names[i] = fmt.Sprintf("k%d", i)
			given[names[i]] = "other for 1h0m0s"
			want.Held = append(want.Held, i)
		}
		(&scene{given: given, call: acquire(names...), want: want}).play(n)
	})
}

func TestFencing(t *testing.T) {
	const day = " for 24h0m0s"
	above := func(n int64) string { return fmt.Sprint(ahead + n) }
	taken := func(then state) state {
		then["a"] = mine + " for 1h0m0s"
		return then
	}
	scenes := []scene{
		{
			name: "starts a new counter at the least number, with a TTL",
			call: fenced(ahead, "a"),
			want: granted(ahead),
			then: taken(state{"a#": above(0) + day}),
		},
		{
			name:  "raises a lower counter to the least number",
			given: state{"a#": above(-2) + day},
			call:  fenced(ahead, "a"),
			want:  granted(ahead),
			then:  taken(state{"a#": above(0) + day}),
		},
		{
			name:  "goes above a counter that is the least number",
			given: state{"a#": above(0) + day},
			call:  fenced(ahead, "a"),
			want:  granted(ahead + 1),
			then:  taken(state{"a#": above(1) + day}),
		},
		{
			name:  "goes above a higher counter",
			given: state{"a#": above(5000) + day},
			call:  fenced(ahead, "a"),
			want:  granted(ahead + 5001),
			then:  taken(state{"a#": above(5001) + day}),
		},
		{
			name:  "begins the counter's TTL anew",
			given: state{"a#": above(5000) + " for 10m0s"},
			call:  fenced(ahead, "a"),
			want:  granted(ahead + 5001),
			then:  taken(state{"a#": above(5001) + day}),
		},
		{
			name:  "gives a TTL to a counter without one",
			given: state{"a#": above(5000) + " for ever"},
			call:  fenced(ahead, "a"),
			want:  granted(ahead + 5001),
			then:  taken(state{"a#": above(5001) + day}),
		},
		{
			name:  "raises all counters to the number above the largest",
			given: state{"a#": above(3000) + day, "c#": above(5000) + day},
			call:  fenced(ahead+1000, "a", "b", "c"),
			want:  granted(ahead + 5001),
			then: taken(state{
				"b": mine + " for 1h0m0s", "c": mine + " for 1h0m0s",
				"a#": above(5001) + day, "b#": above(5001) + day, "c#": above(5001) + day,
			}),
		},
		{
			name:  "counts on when the same token asks again",
			given: state{"a": mine + " for 10m0s", "a#": above(0) + day},
			call:  fenced(ahead, "a"),
			want:  granted(ahead + 1),
			then:  taken(state{"a#": above(1) + day}),
		},
		{
			name:  "leaves the counters alone when it refuses",
			given: state{"a#": "7 for 10m0s", "b": "other for 30m0s", "b#": "5 for 10m0s"},
			call:  fenced(ahead, "a", "b"),
			want:  refused(30*time.Minute, 1),
		},
		{
			name:  "does not look at counters when not asked",
			given: state{"a#": "garbage for 10m0s"},
			call:  acquire("a"),
			want:  granted(0),
			then:  taken(state{"a#": "garbage for 10m0s"}),
		},
		{
			name:  "fails on a counter of the wrong type and changes nothing",
			given: state{"b#": alist},
			call:  fenced(ahead, "a", "b"),
			err:   "WRONGTYPE",
		},
		{
			name:  "gives out the last number that Lua can tell from its neighbours",
			given: state{"a#": fmt.Sprint(limit-2) + day},
			call:  fenced(ahead, "a"),
			want:  granted(limit - 1),
			then:  taken(state{"a#": fmt.Sprint(limit-1) + day}),
		},
		{
			name: "gives out that number as the least, too",
			call: fenced(limit-1, "a"),
			want: granted(limit - 1),
			then: taken(state{"a#": fmt.Sprint(limit-1) + day}),
		},
		{
			name:  "is exhausted after the last number and changes nothing",
			given: state{"a#": fmt.Sprint(limit-1) + day},
			call:  fenced(ahead, "a"),
			err:   "exhausted",
		},
		{
			name:  "is exhausted if one of the counters is",
			given: state{"a#": "5 for 10m0s", "b#": fmt.Sprint(limit-1) + day},
			call:  fenced(ahead, "a", "b"),
			err:   "exhausted",
		},
		{
			name:  "is exhausted far beyond the last number",
			given: state{"a#": "123456789012345678901234567890" + day},
			call:  fenced(ahead, "a"),
			err:   "exhausted",
		},
		{
			name: "refuses a least number that is out of range",
			call: fenced(limit, "a"),
			err:  "exhausted",
		},
	}
	// What Lua takes for a number is not always a counter, and the two Luas differ
	// in it. nan is smaller than nothing, and so would be overwritten.
	for _, garbage := range []string{"", "garbage", "nan", "-nan", "inf", "-5", "1.5", "0x10", "1e3", "12 ", "12abc"} {
		scenes = append(scenes,
			scene{
				name:  fmt.Sprintf("fails on the counter %q and changes nothing", garbage),
				given: state{"a#": "5 for 10m0s", "b#": garbage + " for 10m0s"},
				call:  fenced(ahead, "a", "b"),
				err:   broken,
			})
	}
	play(t, scenes)
}

// Without a counter, or with one that is behind, a number is the time of the
// node in whole seconds.
func TestFencingNumbersFollowTheNodesClock(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		second := func() int64 {
			now, err := redis.Int64s(n.do("TIME"), nil)
			require.NoError(n.t, err)
			return now[0] * 1_000_000
		}
		for name, counter := range map[string]string{"none": "", "old": "1000 for 10m0s"} {
			if counter != "" {
				n.prepare(state{name + "#": counter})
			}
			before := second()
			reply, err := n.eval(n.conn, fenced(1, name)(n.keys))
			require.NoError(n.t, err)
			number, ok := reply.(int64)
			require.True(n.t, ok)
			assert.GreaterOrEqual(n.t, number, before)
			assert.LessOrEqual(n.t, number, second())
			assert.Zero(n.t, number%1_000_000)
			assert.Equal(n.t, fmt.Sprint(number)+" for 24h0m0s", n.state()[name+"#"])
		}
	})
}

func TestAClockInTheFarFutureDoesNotUseTheNumbersUp(t *testing.T) {
	embedded := redlocktest.Start(t, 1).Node(0)
	n := newNode(t, embedded.Addr(), embedded)
	embedded.SetClock(250 * 365 * 24 * hour) // its microseconds are more than Lua can count
	for _, want := range []int64{1 << 52, 1<<52 + 1} {
		reply, err := n.eval(n.conn, scripts.Acquire([]string{"a"}, mine, hour, scripts.Fencing{Least: 1, TTL: hour}))
		require.NoError(t, err)
		assert.Equal(t, want, reply)
	}
}

func TestRenew(t *testing.T) {
	play(t, []scene{
		{
			name:  "begins the TTL anew",
			given: state{"a": mine + " for 10m0s"},
			call:  renew("a"),
			want:  scripts.Ours,
			then:  state{"a": mine + " for 1h0m0s"},
		},
		{
			name:  "renews several keys at once and touches no other",
			given: state{"a": mine + " for 10m0s", "b": mine + " for 20m0s", "c": mine + " for 10m0s"},
			call:  renew("a", "b"),
			want:  scripts.Ours,
			then:  state{"a": mine + " for 1h0m0s", "b": mine + " for 1h0m0s", "c": mine + " for 10m0s"},
		},
		{
			name:  "never shortens a TTL",
			given: state{"a": mine + " for 2h0m0s", "b": mine + " for 10m0s"},
			call:  renew("a", "b"),
			want:  scripts.Ours,
			then:  state{"a": mine + " for 2h0m0s", "b": mine + " for 1h0m0s"},
		},
		{
			name:  "gives a TTL to a key that was made to persist",
			given: state{"a": mine + " for ever"},
			call:  renew("a"),
			want:  scripts.Ours,
			then:  state{"a": mine + " for 1h0m0s"},
		},
		{
			name:  "only checks with a TTL of 0",
			given: state{"a": mine + " for 10m0s", "b": mine + " for ever"},
			call:  func(k keys) *scripts.Call { return scripts.Renew(k("a", "b"), mine, 0, scripts.Fencing{}) },
			want:  scripts.Ours,
		},
		{
			name: "does not revive a key that is gone",
			call: renew("a"),
			want: scripts.Missing,
		},
		{
			name:  "renews nothing if a key is missing",
			given: state{"a": mine + " for 10m0s", "c": mine + " for 10m0s"},
			call:  renew("a", "b", "c"),
			want:  scripts.Missing,
		},
		{
			name:  "does not renew what another holds",
			given: state{"a": "other for 10m0s"},
			call:  renew("a"),
			want:  scripts.Others,
		},
		{
			name:  "renews nothing if another holds a key",
			given: state{"a": mine + " for 10m0s", "b": "other for 10m0s"},
			call:  renew("a", "b"),
			want:  scripts.Others,
		},
		{
			name:  "tells of another holder rather than of a missing key",
			given: state{"a": mine + " for 10m0s", "c": "other for 10m0s"},
			call:  renew("a", "b", "c"),
			want:  scripts.Others,
		},
		{
			name:  "takes an empty value for another holder",
			given: state{"a": " for 10m0s"},
			call:  renew("a"),
			want:  scripts.Others,
		},
		{
			name:  "fails on a key of the wrong type and changes nothing",
			given: state{"a": mine + " for 10m0s", "b": alist},
			call:  renew("a", "b"),
			err:   "WRONGTYPE",
		},
	})
}

func TestRelease(t *testing.T) {
	play(t, []scene{
		{
			name:  "deletes what is ours",
			given: state{"a": mine + " for 10m0s"},
			call:  release("a"),
			want:  1,
			then:  state{},
		},
		{
			name:  "deletes a key that never expires",
			given: state{"a": mine + " for ever"},
			call:  release("a"),
			want:  1,
			then:  state{},
		},
		{
			name: "finds nothing to delete",
			call: release("a", "b"),
			want: 0,
		},
		{
			name:  "leaves alone what another holds",
			given: state{"a": "other for 10m0s"},
			call:  release("a"),
			want:  0,
		},
		{
			name:  "deletes and counts only ours among several, and touches no other key",
			given: state{"a": mine + " for 10m0s", "b": "other for 10m0s", "d": mine + " for 10m0s", "e": mine + " for 10m0s"},
			call:  release("a", "b", "c", "d"),
			want:  2,
			then:  state{"b": "other for 10m0s", "e": mine + " for 10m0s"},
		},
		{
			name:  "does not take three locks for one lock with its queue",
			given: state{"a": mine + " for 10m0s", "c": mine + " for 10m0s"},
			call:  release("a", "b", "c"),
			want:  2,
			then:  state{},
		},
		{
			name:  "is not kept from the rest by a key of the wrong type",
			given: state{"a": alist, "b": mine + " for 10m0s", "c": alist, "d": mine + " for 10m0s"},
			call:  release("a", "b", "c", "d"),
			want:  2,
			then:  state{"a": alist, "c": alist},
		},
		{
			name:  "compares the whole token, label and all",
			given: state{"a": mine + " for 10m0s", "b": mine + "2 for 10m0s", "c": "token for 10m0s"},
			call:  func(k keys) *scripts.Call { return scripts.Release(k("a", "b", "c"), "token.", 0) },
			want:  0,
		},
		{
			name:  "does not touch the counter",
			given: state{"a": mine + " for 10m0s", "a#": "1000 for 24h0m0s"},
			call:  release("a"),
			want:  1,
			then:  state{"a#": "1000 for 24h0m0s"},
		},
	})
}

func TestConfirm(t *testing.T) {
	const day = " for 24h0m0s"
	held := state{"a": mine + " for 10m0s", "b": mine + " for 10m0s"}
	with := func(more state) state {
		all := maps.Clone(held)
		maps.Copy(all, more)
		return all
	}
	play(t, []scene{
		{
			name:  "raises a lower counter and begins its TTL anew",
			given: with(state{"a#": "1000 for 10m0s"}),
			call:  confirm(1500, "a"),
			want:  scripts.Ours,
			then:  with(state{"a#": "1500" + day}),
		},
		{
			name:  "starts a counter that is not there",
			given: held,
			call:  confirm(1500, "a"),
			want:  scripts.Ours,
			then:  with(state{"a#": "1500" + day}),
		},
		{
			// Somebody else has got the number from this node.
			name:  "raises nothing if a counter is the number, and this node has not returned it",
			given: with(state{"a#": "1000 for 10m0s", "b#": "1500 for 10m0s"}),
			call:  confirm(1500, "a", "b"),
			want:  scripts.Missing,
		},
		{
			name:  "raises those of several that are too low",
			given: with(state{"a#": "1499 for 10m0s", "b#": "1000 for 10m0s"}),
			call:  confirm(1500, "a", "b"),
			want:  scripts.Ours,
			then:  with(state{"a#": "1500" + day, "b#": "1500" + day}),
		},
		{
			// This node's vote was not heard, and its number is larger.
			name:  "raises nothing if a counter is past the number",
			given: with(state{"a#": "1000 for 10m0s", "b#": "1501 for 10m0s"}),
			call:  confirm(1500, "a", "b"),
			want:  scripts.Missing,
		},
		{
			name:  "compares numbers, not texts, with a lower one",
			given: with(state{"a#": "999 for 10m0s"}),
			call:  confirm(1500, "a"),
			want:  scripts.Ours,
			then:  with(state{"a#": "1500" + day}),
		},
		{
			name:  "compares numbers, not texts, with a higher one",
			given: with(state{"a#": "10000 for 10m0s"}),
			call:  confirm(1500, "a"),
			want:  scripts.Missing,
		},
		{
			name:  "keeps every digit of a large number",
			given: held,
			call:  confirm(limit-1, "a"),
			want:  scripts.Ours,
			then:  with(state{"a#": fmt.Sprint(limit-1) + day}),
		},
		{
			name:  "raises nothing if a key is missing",
			given: with(state{"a#": "1000 for 10m0s"}),
			call:  confirm(1500, "a", "c"),
			want:  scripts.Missing,
		},
		{
			name:  "raises nothing if another holds a key",
			given: state{"a": mine + " for 10m0s", "b": "other for 10m0s", "a#": "1000 for 10m0s"},
			call:  confirm(1500, "a", "b"),
			want:  scripts.Missing,
		},
		{
			name:  "fails on a key of the wrong type and changes nothing",
			given: state{"a": mine + " for 10m0s", "b": alist, "a#": "1000 for 10m0s"},
			call:  confirm(1500, "a", "b"),
			err:   "WRONGTYPE",
		},
		{
			name:  "fails on a counter of the wrong type and changes nothing",
			given: with(state{"a#": "1000 for 10m0s", "b#": alist}),
			call:  confirm(1500, "a", "b"),
			err:   "WRONGTYPE",
		},
		{
			name:  "fails on a counter that is no number and changes nothing",
			given: with(state{"a#": "1000 for 10m0s", "b#": "garbage for 10m0s"}),
			call:  confirm(1500, "a", "b"),
			err:   broken,
		},
		{
			name:  "does not take nan for high enough",
			given: with(state{"a#": "nan for 10m0s"}),
			call:  confirm(1500, "a"),
			err:   broken,
		},
	})
}

func TestEveryScriptIsListedOnceUnderItsIndex(t *testing.T) {
	all := scripts.All()
	require.Len(t, all, scripts.Count)
	names := map[string]bool{}
	for i, script := range all {
		assert.Equal(t, i, script.Index)
		names[script.Name] = true
		assert.NotRegexp(t, "(?m)^ *--", script.Source, "each connection loads it")
	}
	assert.Len(t, names, scripts.Count)
}

func TestACallSaysWhatItMayDoForItsToken(t *testing.T) {
	k, fencing := []string{"a"}, scripts.Fencing{Least: 1, TTL: hour}
	for _, tc := range []struct {
		call *scripts.Call
		want scripts.Effect
	}{
		{scripts.Acquire(k, mine, hour, fencing), scripts.Grants},
		{scripts.AcquireNew(k, mine, hour, fencing), scripts.Grants},
		{scripts.Refill(k, mine, hour, fencing), scripts.Restores},
		{scripts.AcquireAgain(k, mine, hour, fencing), scripts.Prolongs},
		{scripts.Renew(k, mine, hour, fencing), scripts.Prolongs},
		{scripts.Confirm(k, mine, fencing), 0},
		{scripts.Release(k, mine, 0), 0}, // it must be sent again though nothing is wanted any more
		{scripts.Release(k, mine, hour), 0},
	} {
		assert.Equal(t, tc.want, tc.call.Effect, tc.call.Script.Name)
	}
}
