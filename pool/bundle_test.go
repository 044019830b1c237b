package pool_test

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
)

// together is [rig.atOnce] in a bubble, where the calls are certain to be in one batch.
func (r *rig) together(t *testing.T, calls ...pool.Call) []pool.Result {
	t.Helper()
	r.mustCall(t, release("connect"))
	quiet() // A writer that is still at work would take the first call by itself.
	return r.atOnce(t, calls...)
}

// atOnce queues calls, sends them, and returns their results.
func (r *rig) atOnce(t *testing.T, calls ...pool.Call) (results []pool.Result) {
	t.Helper()
	b := newBox()
	for i, c := range calls {
		if c.To == nil {
			c.To = b
		}
		c.Node, c.Began = i, r.clock.Elapsed()
		require.NoError(t, r.Enqueue(c))
	}
	r.Flush()

	for i, c := range calls {
		from := b
		if own, ok := c.To.(*box); ok {
			from = own
		}
		results = append(results, from.await(t, i))
	}
	return results
}

func acquisitions(keys ...string) (calls []pool.Call) {
	for _, key := range keys {
		calls = append(calls, pool.Call{Script: acquire(key, "token")})
	}
	return calls
}

// A tally is a server that grants everything, and notes the keys of each script call.
type tally struct {
	fake
	mu   sync.Mutex // mu guards keys.
	keys []string
}

const wholeServer = "config_file:\r\nrole:master\r\n"

func newTally(t *testing.T, shows string) *tally {
	t.Helper()
	s := &tally{}
	s.info = func(int) string { return bulk("run_id:one\r\nuptime_in_seconds:1000000\r\n" + shows) }
	s.handle = func(_ int, _ net.Conn, args []string) string {
		switch {
		case args[0] == "EVAL":
			return bulk("") // DBSIZE works in a script.
		case args[0] != "EVALSHA", args[3] == "connect":
			return ":0\r\n"
		}

		count, _ := strconv.Atoi(args[2])
		s.mu.Lock()
		defer s.mu.Unlock()
		s.keys = append(s.keys, strings.Join(args[3:3+count], " "))
		if args[4+count] != scripts.Bundle {
			return ":0\r\n"
		}
		calls, _ := strconv.Atoi(args[3+count])
		return fmt.Sprintf("*%d\r\n%s", calls, strings.Repeat(":0\r\n", calls))
	}
	serve(t, &s.fake)
	return s
}

func (s *tally) commands() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys
}

func TestOnlyAServerThatHasAllKeysGetsKeysOfUnrelatedLocksInOneCommand(t *testing.T) {
	permit := pool.Call{Script: release("s/1").CallingNext(time.Second).OfPermit("s/1..2")}
	const plain = "s/1 redlock:queue:s/1 redlock:called:s/1"
	apart := []string{plain, "a", "b"}

	for name, c := range map[string]struct {
		shows, size string
		want        []string
	}{
		"Redis":               {shows: wholeServer, want: []string{plain + " redlock:queue:s/1..2 redlock:called:s/1..2", "a b"}},
		"an unknown server":   {want: apart},
		"a cluster":           {shows: wholeServer + "cluster_enabled:1\r\n", want: apart},
		"a proxy that shards": {shows: wholeServer, size: "-ERR unknown command 'DBSIZE'\r\n", want: apart},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newTally(t, c.shows)
				s.size = c.size
				for _, result := range s.rig(t).together(t, append([]pool.Call{permit}, acquisitions("a", "b")...)...) {
					require.NoError(t, result.Err)
				}
				assert.Equal(t, c.want, s.commands())
			})
		})
	}
}

func TestABundleLeavesOutACallThatIsNoLongerWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, gone := newTally(t, wholeServer), newBox()
		gone.unwanted.Store(true)
		calls := acquisitions("a", "b", "c")
		calls[1].To = gone

		results := s.rig(t).together(t, calls...)
		assert.Equal(t, []error{nil, pool.ErrUnwanted, nil}, []error{results[0].Err, results[1].Err, results[2].Err})
		assert.Equal(t, []string{"a c"}, s.commands())
	})
}

func TestAServerThatObjectsToTheKeysOfABundleGetsItsCallsOneByOne(t *testing.T) {
	for _, objection := range []string{"NOPERM no permissions to access a key", "CROSSSLOT keys do not hash to the same slot"} {
		synctest.Test(t, func(t *testing.T) {
			s := newTally(t, wholeServer)
			grant := s.handle
			s.handle = func(n int, conn net.Conn, args []string) string {
				if reply := grant(n, conn, args); !slices.Contains(args, scripts.Bundle) {
					return reply
				}
				return "-" + objection + "\r\n"
			}

			r := s.rig(t)
			for _, result := range append(r.together(t, acquisitions("a", "b")...), r.together(t, acquisitions("c", "d")...)...) {
				require.NoError(t, result.Err)
			}
			assert.Equal(t, []string{"a b", "a", "b", "c", "d"}, s.commands())
		})
	}
}

func TestAnAcquisitionStaysBehindAReleaseThatIsRefusedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, held := newTally(t, wholeServer), true
		s.handle = func(_ int, _ net.Conn, args []string) string {
			time.Sleep(time.Millisecond)
			switch {
			case slices.Contains(args, "redlock:queue:a"):
				return "-NOPERM no permissions to access a key\r\n"
			case slices.Contains(args, "next") && held:
				return "*4\r\n:1000\r\n$-1\r\n$0\r\n\r\n:1\r\n"
			case slices.Contains(args, "a"):
				held = false
			}
			return ":0\r\n"
		}

		results := s.rig(t).together(t,
			pool.Call{Script: release("a").CallingNext(time.Second)},
			pool.Call{Script: release("b").CallingNext(time.Second)},
			pool.Call{Script: acquire("a", "next")},
		)
		assert.Equal(t, int64(0), results[2].Reply)
	})
}

func TestABundleHasABoundedSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTally(t, wholeServer)
		r := s.rig(t)
		for range 4 { // The window grows meanwhile.
			r.together(t, slices.Repeat([]pool.Call{{Script: release("a")}}, 500)...)
		}

		longest := slices.MaxFunc(s.commands(), func(a, b string) int { return len(a) - len(b) })
		assert.Len(t, strings.Fields(longest), scripts.MaxBundled)
	})
}

func TestAReplyThatFitsNoBundleGrantsNothing(t *testing.T) {
	for _, reply := range []string{":0\r\n", "*1\r\n:0\r\n", "*3\r\n:0\r\n:0\r\n:0\r\n", "$-1\r\n"} {
		synctest.Test(t, func(t *testing.T) {
			s := newTally(t, wholeServer)
			s.handle = func(_ int, _ net.Conn, args []string) string {
				if slices.Contains(args, scripts.Bundle) {
					return reply
				}
				return ":7\r\n"
			}

			r := s.rig(t)
			for _, result := range r.together(t, acquisitions("a", "b")...) {
				require.ErrorContains(t, result.Err, "unexpected reply", "%q", reply)
				assert.Equal(t, pool.Answered, result.Sent)
			}
			assert.Equal(t, int64(7), r.mustCall(t, release("a")), "the replies are still in step")
		})
	}
}

func TestTheFailureOfOneCallSparesTheOthersInItsBundle(t *testing.T) {
	for name, c := range map[string]struct {
		fault []any
		want  [3]refusal.Kind
	}{
		"other data":      {[]any{"RPUSH", "b", "element"}, [...]refusal.Kind{1: refusal.WrongType, 2: refusal.None}},
		"a forbidden key": {[]any{"ACL", "SETUSER", "default", "resetkeys", "~a", "~c", "~connect"}, [...]refusal.Kind{1: refusal.Forbidden, 2: refusal.None}},
		"no scripts":      {fault: []any{"SCRIPT", "FLUSH"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := servers.For(t).Server()
			require.NoError(t, err)
			r := newRig(t, s.Addr(), withTimeout(time.Minute))
			r.mustCall(t, release("connect"))
			_, err = s.Do(c.fault[0].(string), c.fault[1:]...)
			require.NoError(t, err)

			for i, result := range r.atOnce(t, acquisitions("a", "b", "c")...) {
				assert.Equal(t, c.want[i], refusal.Of(result.Err), "call %d: %v", i, result.Err)
				assert.Equal(t, c.want[i] == refusal.None, result.Reply == int64(0), "call %d", i)
			}
		})
	}
}
