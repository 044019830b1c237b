package scripts_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

func TestAcquireKeepsAKeyThatIsTakenBetweenItsCommands(t *testing.T) {
	const rival = `local server = redis
local redis = {pcall = server.pcall, call = function(command, key, ...)
  if command == 'SET' then server.call('SET', KEYS[2], 'rival', 'NX') end
  return server.call(command, key, ...)
end}
`
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		keys := n.keys("a", "b")
		call := scripts.Acquire(keys, mine, hour, scripts.Fencing{})
		reply, err := n.conn.Do("EVAL", append([]any{rival + call.Script.Source}, call.Args...)...)
		require.NoError(n.t, err)
		vote, err := scripts.ParseAcquire(reply, len(keys))
		require.NoError(n.t, err)
		require.Equal(n.t, scripts.Acquired{Held: []int{1}}, vote)
		values, err := n.conn.Do("MGET", keys[0], keys[1])
		require.NoError(n.t, err)
		require.Equal(n.t, []any{nil, []byte("rival")}, values)
	})
}

func TestFencingSaysThatItNeedsTime(t *testing.T) {
	const noTime = "local redis = {call = redis.call, pcall = function() return {err = 'ERR not allowed'} end}\n"
	onNodes(t, func(n *node) {
		n = n.forTest(n.t)
		call := scripts.Acquire(n.keys("a"), mine, hour, scripts.Fencing{Least: 1, TTL: hour})
		_, err := n.conn.Do("EVAL", append([]any{noTime + call.Script.Source}, call.Args...)...)
		require.ErrorContains(n.t, err, "not allowed (fencing needs TIME in scripts)")
	})
}
