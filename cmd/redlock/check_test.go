package main

import (
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// checkOn returns the output of check, and whether it has found no error.
func checkOn(t *testing.T, env []string, flags ...string) (stdout string, ok bool) {
	t.Helper()
	status, stdout, stderr := programApart(t, append(env, "REDLOCK_NODE_TIMEOUT=5s"), append([]string{"check"}, flags...)...)
	require.LessOrEqual(t, status, exitFailed, stderr)
	return stdout, status == exitOK
}

// guardKeysOn counts the keys of the default guard. Fencing counters and claims of a check expire by themselves.
func guardKeysOn(t *testing.T, s *servers.Server) (count int) {
	t.Helper()
	keys, err := redis.Strings(s.Do("KEYS", "redlock:*"))
	require.NoError(t, err)
	for _, key := range keys {
		if !strings.Contains(key, "redlock-check-") {
			count++
		}
	}
	return count
}

func TestCheckBeginsThePauseOfEachKindOfNodeOnlyWithPrepare(t *testing.T) {
	cluster := func(t *testing.T, lab *servers.Lab) (string, []*servers.Server) {
		t.Helper()
		c, err := lab.Cluster(3, 0)
		require.NoError(t, err)
		return c.Addrs()[0], []*servers.Server{c.Shards[0].Master, c.Shards[1].Master, c.Shards[2].Master}
	}
	for name, test := range map[string]struct {
		start     func(*testing.T, *servers.Lab) (nodes string, masters []*servers.Server)
		keyPrefix string
		prepared  int
	}{
		"one server": {func(t *testing.T, lab *servers.Lab) (string, []*servers.Server) {
			t.Helper()
			s, err := lab.Server()
			require.NoError(t, err)
			return s.Addr(), []*servers.Server{s}
		}, "lock:", 1},
		"Sentinels": {func(t *testing.T, lab *servers.Lab) (string, []*servers.Server) {
			t.Helper()
			g, err := lab.Group("locks", 1, 3)
			require.NoError(t, err)
			return "redis+sentinel://" + strings.Join(servers.Addrs(g.Sentinels), ",") + "/locks", []*servers.Server{g.Master}
		}, "", 1},
		"a cluster":            {cluster, "lock:", 3},
		"a cluster with a tag": {cluster, "{lock}:", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes, masters := test.start(t, servers.For(t))
			env := []string{"REDLOCK_NODES=" + nodes, "REDLOCK_KEY_PREFIX=" + test.keyPrefix, "REDLOCK_TTL=10m"}
			prepared := func() (found []*servers.Server) {
				for _, s := range masters {
					if guardKeysOn(t, s) > 0 {
						found = append(found, s)
					}
				}
				return found
			}

			out, ok := checkOn(t, env)
			assert.True(t, ok, out)
			assert.Regexp(t, `(?s)warning: prepare.* 10m8s.*restart +yes.*failover +yes`, out)
			require.Empty(t, prepared())

			for _, flags := range [][]string{{"--prepare"}, nil} {
				out, _ = checkOn(t, env, flags...)
				assert.Regexp(t, `warning: pause\n.* another (9|10)m`, out, flags)
				assert.NotContains(t, out, "warning: prepare", flags)
			}
			require.Len(t, prepared(), test.prepared)

			// Only where there are witnesses does another term begin a pause.
			if name != "one server" {
				terms, err := redis.Strings(prepared()[0].Do("KEYS", "redlock:*term"))
				require.NoError(t, err)
				terms = append(terms, scripts.Guard{}.Keys()[1]) // The first term of Sentinels is not stored.
				_, err = prepared()[0].Do("SET", terms[0], "99")
				require.NoError(t, err)
				out, _ = checkOn(t, env)
				assert.Contains(t, out, "warning: prepare")
			}
		})
	}
}

func TestCheckFindsACacheThatEvictsUnderTheDefaultGuard(t *testing.T) {
	t.Parallel()
	s, err := servers.For(t).Server("maxmemory 4mb", "maxmemory-policy volatile-lru")
	require.NoError(t, err)
	for key := range strings.FieldsSeq("a b c d e f g h i j k l m n o p q r s t") {
		_, err = s.Do("SET", key, strings.Repeat("x", 300_000), "EX", 600)
		require.NoError(t, err)
	}
	_, err = s.Do("CONFIG", "SET", "maxmemory", "64mb") // The check's own keys must evict nothing.
	require.NoError(t, err)
	env := []string{"REDLOCK_NODES=" + s.Addr(), "REDLOCK_TTL=10m"}

	out, ok := checkOn(t, env)
	assert.False(t, ok)
	assert.Regexp(t, `error: pause\n.*evicted keys, so the next client.*\n.*\n.*noeviction.*--no-guard`, out)
	require.Zero(t, guardKeysOn(t, s))

	for _, flags := range [][]string{{"--prepare"}, nil} {
		out, _ = checkOn(t, env, flags...)
		assert.Regexp(t, `error: pause\n.*evicted keys, so the guard pauses new locks for another (9|10)m`, out, flags)
	}

	out, _ = checkOn(t, env, "--no-guard")
	assert.Regexp(t, `(?s)error: eviction.*restart +no.*memory is full +no`, out)
}

func TestCheckNamesTheKeysOfTheDefaultGuardThatAnACLDenies(t *testing.T) {
	t.Parallel()
	s, err := servers.For(t).Server("user narrow on >secret ~lock:* &* +@all")
	require.NoError(t, err)

	out, ok := checkOn(t, []string{"REDLOCK_NODES=redis://narrow:secret@" + s.Addr(), "REDLOCK_KEY_PREFIX=lock:"})
	assert.False(t, ok)
	assert.Contains(t, out, "redlock:guard:lock:")
	assert.Contains(t, out, "--no-guard")
}

func TestInspectAcceptsAMoveThatChangesOnlyTheGuard(t *testing.T) {
	t.Parallel()
	s, err := servers.For(t).Server()
	require.NoError(t, err)

	env := []string{
		"REDLOCK_NODES=" + s.Addr(), "REDLOCK_PREVIOUS_NODES=" + s.Addr(), "REDLOCK_PREVIOUS_KEY_PREFIX=", "REDLOCK_PREVIOUS_FAILOVER_GUARD=0",
		"REDLOCK_NODE_TIMEOUT=5s",
	}
	_, stdout, stderr := programApart(t, env, "inspect", "job")
	assert.Contains(t, stdout, "free", stderr)
	assert.Zero(t, guardKeysOn(t, s))
}
