package sim_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// What the store says in Go is what the scripts say in Lua: the same calls, at
// the same times, get the same replies and leave the same keys.
func TestAStoreDoesWhatTheLuaDoes(t *testing.T) {
	seed := *firstSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	for worker := range uint64(4) {
		t.Run(fmt.Sprintf("seed %d %d", seed, worker), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, rand.New(rand.NewPCG(seed, worker)))
				for range 1200 {
					p.step()
				}
				for _, kind := range []string{
					"acquire 0", "acquire 3", "acquire refused", "acquire ERR fe",
					"renew -1", "renew 0", "renew 1", "release 0", "release 1", "release 2",
					"confirm 0", "confirm 1", "guard 0", "guard refused", "guard PAUSED",
					"share 0", "share refused", "guard_share 0", "guard_share PAUSED", "reshare -1", "reshare 0", "reshare 1",
					"unshare -1", "unshare 0", "unshare 1", "unshare refused", "turns 0", "turns 1",
					"survey refused", "asked to look", "permit for another", "permit for itself", "permit claimed before",
				} {
					for more := 0; p.replies[kind] == 0; more++ {
						require.Less(t, more, 15_000, "%s was never seen, but %v", kind, p.replies)
						p.step()
					}
				}
			})
		})
	}
}

// A pair is a store and the embedded node that it must equal.
type pair struct {
	t       *testing.T
	random  *rand.Rand
	node    *redlocktest.Node
	conn    redis.Conn
	hashes  [scripts.Count]string
	store   *sim.Store
	replies map[string]int
}

func newPair(t *testing.T, random *rand.Rand) *pair {
	t.Helper()
	cluster := redlocktest.StartPiped(t, 1)
	raw, err := cluster.Dial(t.Context(), "mem", cluster.Addrs()[0])
	require.NoError(t, err)
	p := &pair{
		t: t, random: random, node: cluster.Node(0), store: sim.NewStore(),
		conn: redis.NewConn(raw, 0, 0), replies: make(map[string]int),
	}
	t.Cleanup(func() { require.NoError(t, p.conn.Close()) })
	p.subscribe(cluster, "redlock:call:"+someTokens[0])
	for _, script := range scripts.All() {
		p.hashes[script.Index], err = redis.String(p.conn.Do("SCRIPT", "LOAD", script.Source))
		require.NoError(t, err)
	}
	return p
}

var (
	someKeys   = []string{"a", "b", "c/1..3", "doc{8056}"} // The last two have escaped side keys.
	someTokens = []string{
		"AAAAAAAAAAAAAAAAAAAAAA.me", "BBBBBBBBBBBBBBBBBBBBBB.you", "CCCCCCCCCCCCCCCCCCCCCC.",
		"another library's", "a1b2c3d4e5f6a7b8c9d0e1f2a3b4c5d6", "x", "with some spaces in it.", "DDDDDDDDDDDDDDDDDDDDDD.a.b", "BBBBBBBBBBBBBBBBBBBBBB.",
	}
	someCounters = []string{
		"1", "41", "7", "007", "9007199254740990", "9007199254740991", "9007199254740992", "18446744073709551616",
		"nan", "-5", "", "1.5", "1e3", " 3", "0x10", "1" + fmt.Sprintf("%0400d", 0),
	}
)

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (p *pair) ttl() time.Duration {
	return time.Duration(1+p.random.IntN(40)) * 5 * time.Millisecond
}

func counterOf(key string) string { return "redlock:fence:" + key }

// step does something to both, and compares.
func (p *pair) step() {
	p.t.Helper()
	r := p.random
	key := pick(r, someKeys)
	switch roll := r.IntN(20); {
	case roll < 4:
		time.Sleep(time.Duration(r.IntN(20)) * 3 * time.Millisecond)
		off := pick(r, []time.Duration{0, time.Hour, -time.Hour, -31 * 365 * 24 * time.Hour, 290 * 365 * 24 * time.Hour})
		p.node.SetClock(off)
		p.store.SetClock(off)
	case roll < 5:
		p.set(key, pick(r, someTokens), time.Duration(r.IntN(2))*p.ttl())
	case roll < 6:
		p.set(counterOf(key), pick(r, someCounters), time.Duration(r.IntN(3))*p.ttl())
	case roll < 7:
		key = pick(r, []string{key, counterOf(key)})
		p.node.Delete(key)
		p.store.Delete(key)
		if r.IntN(2) == 0 {
			_, err := p.conn.Do("RPUSH", key, "element")
			require.NoError(p.t, err)
			p.store.SetList(key)
		}
	case roll < 8: // lists do not expire, so somebody must make an end of them
		for _, key := range append(someKeys, counterOf(key)) {
			p.node.Delete(key)
			p.store.Delete(key)
		}
	case roll < 9:
		p.readers(key)
	case roll < 10:
		p.semaphore(key)
	default:
		p.call()
	}
	for _, key := range someKeys {
		p.equal(key)
		p.equal(counterOf(key))
	}
}

// subscribe lets one process be alive, on both.
func (p *pair) subscribe(cluster *redlocktest.Cluster, channel string) {
	raw, err := cluster.Dial(p.t.Context(), "mem", cluster.Addrs()[0])
	require.NoError(p.t, err)
	sub := redis.PubSubConn{Conn: redis.NewConn(raw, 0, 0)}
	require.NoError(p.t, sub.Subscribe(channel))
	require.IsType(p.t, redis.Subscription{}, sub.Receive())
	var reader sync.WaitGroup
	reader.Go(func() {
		for sub.Conn.Err() == nil {
			sub.Receive()
		}
	})
	p.t.Cleanup(func() {
		require.NoError(p.t, raw.Close())
		reader.Wait()
	})
	p.store.Publish = func(to, _ string) int {
		if to == channel {
			return 1
		}
		return 0
	}
}

func (p *pair) set(key, value string, ttl time.Duration) {
	p.node.Set(key, value, ttl)
	p.store.Set(key, value, ttl)
}

func (p *pair) equal(key string) {
	p.t.Helper()
	value, ttl, ok := p.node.Get(key)
	mine, myTTL, mineOK := p.store.Get(key)
	require.Equal(p.t, fmt.Sprint(value, ttl, ok), fmt.Sprint(mine, myTTL, mineOK), "key %q", key)
}

func (p *pair) call() {
	p.t.Helper()
	r := p.random
	var keys []string
	for _, i := range r.Perm(len(someKeys))[:1+r.IntN(3)] {
		keys = append(keys, someKeys[i])
	}
	token := pick(r, someTokens)
	if holder, _, held := p.store.Get(keys[0]); held && !scripts.IsShared(holder) && r.IntN(2) == 0 {
		token = holder
		if r.IntN(2) == 0 { // all of them, or what is asked of several is hardly ever theirs
			keys = keys[:1]
		}
	}
	number := pick(r, []int64{1, 40, 41, 42, 1000, 1 << 52, 1<<53 - 1})
	var call *scripts.Call
	switch r.IntN(13) {
	case 10:
		call = scripts.Join(keys[0], scripts.Waiter(pick(r, someTokens), "1", p.ttl()), time.Duration(r.IntN(3))*time.Hour, p.ttl(), r.IntN(2) == 0)
	case 11:
		call = scripts.Leave(keys[0], scripts.Waiter(pick(r, someTokens), "1", p.ttl()), p.ttl())
	case 12:
		call = scripts.Look(keys[0], p.ttl())
	case 0, 1:
		call = scripts.Acquire(keys, token, p.ttl(), scripts.Fencing{})
	case 2, 3:
		call = scripts.Acquire(keys, token, p.ttl(), scripts.Fencing{Least: number, TTL: p.ttl()})
	case 4, 5:
		renew := scripts.Renew
		if r.IntN(3) == 0 {
			renew = scripts.Resume
		}
		call = renew(keys, token, p.ttl(), scripts.Fencing{Least: r.Int64N(2), TTL: p.ttl()})
	case 6:
		call = scripts.Release(keys, token, 0)
		if r.IntN(2) == 0 {
			call = call.CallingNext(time.Duration(r.IntN(3))*40*time.Minute, p.ttl())
		}
	case 7:
		call = scripts.Release(keys, token, p.ttl())
		if r.IntN(2) == 0 {
			call = call.CallingNext(time.Duration(r.IntN(3))*40*time.Minute, p.ttl())
		}
	case 8, 9:
		call = scripts.Confirm(keys, token, scripts.Fencing{Least: number, TTL: p.ttl()})
	}
	p.run(call)
}

// readers makes several calls for one key, so that readers meet each other.
func (p *pair) readers(key string) {
	p.t.Helper()
	r := p.random
	sets := []string{scripts.ReadersKey(key), scripts.Bar(key, "", 0).Args[2].(string)}
	p.node.SetClock(0) // turns does not expect a time before 1970
	p.store.SetClock(0)
	for range 8 {
		token := pick(r, someTokens[:3])
		waiter := scripts.Waiter(pick(r, []string{someTokens[0], token, scripts.Mute}), pick(r, []string{"1", "2r", "3r"}), p.ttl())
		call := pick(r, []*scripts.Call{
			scripts.Share(key, token, p.ttl()), scripts.Share(key, token, p.ttl()), scripts.RefillShare(key, token, p.ttl()),
			scripts.RenewShare(key, token, p.ttl()), scripts.RenewShare(key, token, time.Duration(r.IntN(2))*p.ttl()),
			scripts.ReleaseShare(key, token), scripts.ReleaseShare(key, token).CallingNext(0, p.ttl()),
			scripts.Bar(key, token, p.ttl()), scripts.Unbar(key, token), scripts.Admit(key),
			scripts.Join(key, waiter, 0, p.ttl(), false),
		})
		p.run(call)
		p.equal(key)
		p.equalSets(call, sets...)
		if r.IntN(20) == 0 {
			p.node.Delete(sets[0])
			p.store.Delete(sets[0])
		}
		time.Sleep(time.Duration(r.IntN(3)) * 5 * time.Millisecond)
	}
}

// semaphore makes several calls for one semaphore, so that offers meet waiters and claims.
func (p *pair) semaphore(name string) {
	p.t.Helper()
	r, key := p.random, scripts.SemaphoreKey(name, 4)
	p.node.SetClock(0) // The script expects a time after 1970 whose microseconds fit into a float.
	p.store.SetClock(0)
	p.run(scripts.Survey(someKeys[r.IntN(len(someKeys)):]))
	p.run(scripts.Peek(pick(r, someKeys)))
	for range 12 {
		process := pick(r, []string{someTokens[0], someTokens[0], someTokens[0], someTokens[1]})
		waiter := scripts.Waiter(process, pick(r, []string{"1", "2"}), pick(r, []time.Duration{10 * time.Millisecond, 60 * time.Millisecond}))
		join := scripts.JoinSemaphore(key, waiter, time.Duration(r.IntN(3))*10*time.Millisecond, 1+r.IntN(4), r.IntN(2) == 0)
		free := []int{1, 2, 3, 4}[r.IntN(4):]
		offers := []*scripts.Call{scripts.OfferPermits(key, waiter, free), scripts.OfferPermits(key, "", free), scripts.ReturnPermit(key, free[0], 0), scripts.ReturnPermit(key, free[0], time.Hour)}
		call := pick(r, append(offers, join, join, join, scripts.LeaveSemaphore(key, waiter)))
		reply := p.run(call)
		p.equalSets(call, call.Args[2].(string), call.Args[3].(string))

		joined, _ := scripts.ParseJoin(reply)
		switch offered, _ := scripts.ParseOffered(reply); {
		case call == join && joined.Look:
			p.replies["asked to look"]++
		case !slices.Contains(offers, call):
		case len(offered.Own) > 0:
			p.replies["permit for itself"]++
		case offered.Woken > 0:
			p.replies["permit for another"]++
		case offered.Coming > 0:
			p.replies["permit claimed before"]++
		}
		time.Sleep(time.Duration(r.IntN(3)) * 5 * time.Millisecond)
	}
}

// equalSets compares sorted sets after a call.
func (p *pair) equalSets(after *scripts.Call, sets ...string) {
	p.t.Helper()
	for _, set := range sets {
		scores, err := redis.Float64Map(p.conn.Do("ZRANGE", set, 0, -1, "WITHSCORES"))
		require.NoError(p.t, err)
		mine := make(map[string]float64)
		for member, score := range p.store.Scores(set) {
			mine[member] = float64(score)
		}
		require.Equal(p.t, scores, mine, "%s after %s %v", set, after.Script.Name, after.Args)
	}
}

// run makes a call on both, perhaps guarded or bare, and returns the reply on which they agree.
func (p *pair) run(call *scripts.Call) any {
	p.t.Helper()
	r := p.random
	guard := scripts.Guard{Pause: 20 * time.Millisecond, Linger: p.ttl() / 4}
	if r.IntN(3) == 0 {
		call = guard.Protect(call)
	}
	for call.Bare != nil && r.IntN(3) == 0 {
		call = call.Bare
	}
	if r.IntN(2) == 0 {
		call = guard.InTerm(call, scripts.Term{Epoch: r.Uint64N(10) / 9})
	}
	var text []string
	for _, arg := range call.Args {
		text = append(text, fmt.Sprint(arg))
	}
	reply, err := p.conn.Do("EVALSHA", append([]any{p.hashes[call.Script.Index]}, call.Args...)...)
	n := call.Args[0].(int)
	mine := p.store.Run(call.Script, text[1:1+n], text[1+n:])

	kind := call.Script.Name
	switch m := mine.(type) {
	case sim.Failure:
		require.ErrorContains(p.t, err, string(m), "%s %v", kind, text)
		kind += " " + string(m[:6])
	case int64:
		require.NoError(p.t, err, "%s %v", kind, text)
		require.Equal(p.t, m, reply, "%s %v", kind, text)
		kind += " " + fmt.Sprint(min(m, 3))
	case []any:
		require.NoError(p.t, err, "%s %v", kind, text)
		require.Equal(p.t, m, reply, "%s %v", kind, text)
		kind += " refused"
	}
	p.replies[kind]++
	return mine
}
