package scripts_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// A bundle meets these keys. "free" comes twice, so that its second call meets the first.
var (
	bundleGiven = state{"other": "rival for 10m0s", "list": alist, "own": "token-4 for 2h0m0s", "odd#": "text for ever"}
	bundleNames = []string{"free", "other", "list", "free", "own", "odd", "last"}
)

// outcome describes a reply in a way that does not depend on the time, or on where a script has failed.
func outcome(call *scripts.Call, reply any, err error) string {
	if failure, isError := reply.(redis.Error); isError {
		err = failure
	}
	if err != nil {
		return fmt.Sprint("error of kind ", refusal.Of(err))
	}

	if call.Effect != scripts.Grants {
		return fmt.Sprint(scripts.ParseRelease(reply, 1))
	}
	vote, err := scripts.ParseAcquire(reply, 1)
	return fmt.Sprint(vote.Granted, vote.Held, vote.ID, err)
}

func TestABundleDoesWhatItsCallsDoInTurn(t *testing.T) {
	type maker func(n *node, keys []string, token string) *scripts.Call
	acquire := func(fencing scripts.Fencing) maker {
		return func(_ *node, keys []string, token string) *scripts.Call {
			return scripts.Acquire(keys, token, hour, fencing)
		}
	}
	guarded := func(pause time.Duration) maker {
		return func(n *node, keys []string, token string) *scripts.Call {
			guard := scripts.Guard{KeyPrefix: n.prefix, Pause: pause}
			n.t.Cleanup(func() { n.do("DEL", guard.Keys()[0]) })
			_, err := n.eval(n.conn, guard.Check())
			require.NoError(n.t, err)
			time.Sleep(2 * time.Millisecond) // The shorter pause is over then.
			return guard.Protect(scripts.Acquire(keys, token, hour, scripts.Fencing{}))
		}
	}
	makers := map[string]maker{
		"acquire":       acquire(scripts.Fencing{}),
		"with fencing":  acquire(scripts.Fencing{Least: 1 << 52, TTL: hour}),
		"in a pause":    guarded(hour),
		"after a pause": guarded(time.Millisecond),
		"release": func(_ *node, keys []string, token string) *scripts.Call {
			return scripts.Release(keys, token, 0).CallingNext(time.Second)
		},
		"release later": func(_ *node, keys []string, token string) *scripts.Call { return scripts.Release(keys, token, hour) },
	}

	onNodes(t, func(n *node) {
		for name, makeCall := range makers {
			n.t.Run(name, func(t *testing.T) {
				callsAt := func(n *node) (calls []*scripts.Call) {
					n.prepare(bundleGiven)
					for i, name := range bundleNames {
						calls = append(calls, makeCall(n, n.keys(name), fmt.Sprint("token-", i)))
					}
					return calls
				}

				var want, got []string
				alone, together := n.forTest(t), n.forTest(t)
				for _, call := range callsAt(alone) {
					reply, err := alone.eval(n.conn, call)
					want = append(want, outcome(call, reply, err))
				}

				calls := callsAt(together)
				replies, err := redis.Values(n.conn.Do("EVALSHA", scripts.AppendBundle([]any{n.hashes[calls[0].Script.Index]}, calls)...))
				require.NoError(t, err)
				for i, reply := range replies {
					require.True(t, calls[0].Bundles(calls[i]))
					got = append(got, outcome(calls[i], reply, nil))
				}

				assert.Equal(t, want, got)
				assert.Equal(t, alone.state(), together.state())
				assert.Greater(t, len(slices.Compact(slices.Sorted(slices.Values(got)))), 1, "the calls have different outcomes")
			})
		}
	})
}

func TestOnlyCallsThatAreAlikeShareABundle(t *testing.T) {
	none, guard := scripts.Fencing{}, scripts.Guard{Pause: hour}
	acquire := func(keys string, ttl time.Duration) *scripts.Call {
		return scripts.Acquire(strings.Fields(keys), "token of "+keys, ttl, none)
	}
	first := guard.Protect(acquire("a", hour))
	require.True(t, first.Bundles(guard.Protect(acquire("b", hour))))

	for difference, other := range map[string]*scripts.Call{
		"TTL":        guard.Protect(acquire("b", time.Minute)),
		"pause":      scripts.Guard{Pause: time.Minute}.Protect(acquire("b", hour)),
		"key prefix": scripts.Guard{Pause: hour, KeyPrefix: "b"}.Protect(acquire("b", hour)),
		"guard":      acquire("b", hour),
		"names":      guard.Protect(acquire("b c", hour)),
		"effect":     guard.Protect(scripts.Refill([]string{"b"}, "token", hour, none)),
		"script":     guard.Protect(scripts.Share("b", "token", hour)),
	} {
		assert.False(t, first.Bundles(other), difference)
		assert.False(t, other.Bundles(first), difference)
	}

	many := acquire("a b c d e f g", hour)
	assert.False(t, many.Bundles(many), "a bundle of such calls would block the server for long")
}
