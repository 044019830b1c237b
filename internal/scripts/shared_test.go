package scripts_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
)

// sharedLock is one name on a node. Its TTLs are multiples of ten minutes, as in a scene.
type sharedLock struct {
	*node

	key, readers string
}

func onSharedLock(t *testing.T, test func(t *testing.T, s sharedLock)) {
	t.Helper()
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		key := n.keys("a")[0]
		s := sharedLock{n, key, "redlock:readers:" + key}
		n.names[s.readers] = "readers"
		test(n.t, s)
	})
}

// replies runs a call, and requires an integer reply.
func (s sharedLock) replies(want int64, call *scripts.Call) {
	s.t.Helper()
	reply, err := s.eval(s.conn, call)
	require.NoError(s.t, err)
	require.Equal(s.t, want, reply)
}

func (s sharedLock) enter(token string, ttl time.Duration) {
	s.t.Helper()
	s.replies(0, scripts.Share(s.key, token, ttl))
}

func (s sharedLock) leave(token string) {
	s.t.Helper()
	s.replies(1, scripts.ReleaseShare(s.key, token))
}

// pass lets time pass for the two keys, although the server's clock stands still.
func (s sharedLock) pass(d time.Duration) {
	for _, key := range []string{s.key, s.readers} {
		s.do("PEXPIRE", key, s.do("PTTL", key).(int64)-d.Milliseconds())
	}
}

// lasts checks the TTL of the key. The scripts may round it up by a few milliseconds.
func (s sharedLock) lasts(want time.Duration) {
	s.t.Helper()
	assert.InDelta(s.t, want.Milliseconds(), s.do("PTTL", s.key), float64(time.Minute.Milliseconds()))
}

func TestTheKeyExpiresWithTheLastReader(t *testing.T) {
	onSharedLock(t, func(t *testing.T, s sharedLock) {
		s.enter("middle", 2*hour)
		s.enter("long", 9*hour)
		s.enter("short", hour)
		s.replies(1, scripts.RenewShare(s.key, "middle", hour))
		s.replies(1, scripts.RenewShare(s.key, "short", 0))
		s.lasts(9 * hour)
		s.pass(90 * time.Minute)
		s.replies(0, scripts.RenewShare(s.key, "short", hour))
		s.replies(0, scripts.ReleaseShare(s.key, "stranger"))
		s.leave("long")
		s.lasts(30 * time.Minute)
		s.leave("middle")
		assert.Empty(t, s.state())
	})
}

func TestAReaderLeavesTheKeyOfAWriterAlone(t *testing.T) {
	onSharedLock(t, func(t *testing.T, s sharedLock) {
		s.enter("reader", hour)
		s.do("SET", s.key, "writer")
		s.replies(-1, scripts.RenewShare(s.key, "reader", hour))
		s.replies(-1, scripts.RenewShare(s.key, "reader", hour).Bare)
		s.replies(0, scripts.ReleaseShare(s.key, "reader"))
		assert.Equal(t, "writer for ever", s.state()["a"])
	})
}

func TestARenewalWithTheLockKeyAloneIsHonouredAfterwards(t *testing.T) {
	onSharedLock(t, func(_ *testing.T, s sharedLock) {
		s.enter("reader", hour)
		s.enter("other", 9*hour)
		s.replies(1, scripts.RenewShare(s.key, "reader", 3*hour).Bare)
		s.replies(1, scripts.RenewShare(s.key, "other", hour).Bare)
		s.replies(-1, scripts.ReleaseShare(s.key, "other").Bare)
		s.leave("other")
		s.lasts(3 * hour)
		s.pass(2 * hour)
		s.replies(1, scripts.RenewShare(s.key, "reader", 4*hour))
		s.pass(2 * hour)
		s.replies(0, scripts.RenewShare(s.key, "other", hour))
		s.leave("reader")
		s.lasts(0)
	})
}

func TestReadersStayProtectedWhenTheirListIsLost(t *testing.T) {
	onSharedLock(t, func(_ *testing.T, s sharedLock) {
		s.enter("reader", 2*hour)
		s.do("DEL", s.readers)
		s.enter("other", hour)
		s.leave("other")
		s.lasts(2 * hour)
		s.replies(1, scripts.RenewShare(s.key, "reader", hour))
	})
}

// An earlier version is played by the same scripts with the list that it used. Time passes in whole
// hours, and TTLs end in between, so that the test knows which readers are valid.
func TestReadersOnAnEscapedAndAnEarlierListProtectEachOther(t *testing.T) {
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		key := n.keys("doc" + slots.Tag(slots.Of(n.prefix+"doc")))[0]
		s, lists := sharedLock{n, key, ""}, []string{scripts.ReadersKey(key), "redlock:readers:" + key}
		require.NotEqual(n.t, lists[0], lists[1])
		n.t.Cleanup(func() { n.do("DEL", key, lists[0], lists[1]) })
		random, valid := rand.New(rand.NewPCG(3, 4)), make(map[string]time.Duration)
		for step := range 600 {
			reader, ttl := random.IntN(4), time.Duration(random.IntN(5))*hour+hour/2
			token := fmt.Sprint("reader", reader)
			onList := func(call *scripts.Call) *scripts.Call {
				call.Args[2] = lists[reader%2]
				return call
			}
			switch roll := random.IntN(6); {
			case roll == 0:
				for _, key := range append([]string{key}, lists...) {
					n.do("PEXPIRE", key, n.do("PTTL", key).(int64)-hour.Milliseconds())
				}
				for token := range valid {
					valid[token] -= hour
				}
			case valid[token] <= 0:
				s.replies(0, onList(scripts.ShareInTurn(key, token, ttl)))
				valid[token] = ttl
			case roll == 1:
				s.replies(1, onList(scripts.RenewShare(key, token, ttl)))
				valid[token] = max(valid[token], ttl)
			case roll == 2:
				s.replies(1, scripts.RenewShare(key, token, ttl).Bare)
				valid[token] = max(valid[token], ttl)
			default:
				s.replies(1, onList(scripts.ReleaseShare(key, token)))
				delete(valid, token)
			}
			ms := n.do("PTTL", key).(int64)
			left := time.Duration(ms) * time.Millisecond
			for token, promised := range valid {
				require.Greater(n.t, left, promised-hour/4, "step %d: the key ends before %s", step, token)
			}
			require.Less(n.t, left, 5*hour, "step %d: the key outlasts every TTL", step)
		}
	})
}

func TestAReaderThatOnlyLingersIsNotRenewed(t *testing.T) {
	onSharedLock(t, func(_ *testing.T, s sharedLock) {
		guard := scripts.Guard{Linger: 2 * hour}
		s.enter("lingers", hour)
		s.enter("holds", 3*hour)
		s.replies(0, guard.Protect(scripts.RenewShare(s.key, "lingers", 2*hour)))
		s.replies(1, guard.Protect(scripts.RenewShare(s.key, "holds", 2*hour)))
		s.lasts(4 * hour)
	})
}
