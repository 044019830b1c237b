package pool_test

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/follow"
	"github.com/redquorum/go-redlock/pool"
)

// All of the handshake together has a limit, not each reply.
func TestAHandshakeThatDripsIsGivenUpInTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{load: func(int, string) string {
			time.Sleep(follow.SlowLimit / 3)
			return bulk("hash")
		}})
		r := f.rig(t)
		r.send(newBox(), acquire("key", "token"))
		time.Sleep(10 * follow.SlowLimit)
		assert.Zero(t, r.Stat().Connects)
		assert.LessOrEqual(t, f.mostOpen(), pool.MaxSlowAttempts+2)
		require.ErrorIs(t, r.Stat().Cause, pool.ErrTimeout)
		assert.NotErrorIs(t, r.Stat().Cause, net.ErrClosed)
	})
}

func TestWhatTheServerSaysBeforeItHangsUpIsTheCause(t *testing.T) {
	for _, answer := range []string{
		"ERR max number of clients reached",
		"DENIED Redis is running in protected mode",
		"NOAUTH Authentication required.",
	} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := serve(t, &fake{opened: func(_ int, conn net.Conn) bool {
					_, _ = bufio.NewReader(conn).ReadString('\n')
					_, _ = io.WriteString(conn, "-"+answer+"\r\n")
					_ = conn.Close()
					return false
				}})
				r := f.rig(t)
				result := r.call(t, acquire("key", "token"))
				var said redis.Error
				require.ErrorAs(t, result.Err, &said)
				assert.Equal(t, answer, string(said))
				assert.Equal(t, pool.Never, result.Sent)
			})
		})
	}
}

func TestAnInfoThatIsNoTextIsAnUnknownIdentity(t *testing.T) {
	for _, reply := range []string{"$-1\r\n", ":1\r\n", "*0\r\n", "+OK\r\n", bulk("")} {
		t.Run(strconv.Quote(reply), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := serve(t, &fake{info: func(int) string { return reply }})
				r := f.rig(t)
				r.mustCall(t, acquire("key", "token"))
				require.Error(t, r.Stat().Identity.Err)
				assert.Empty(t, r.Stat().Identity.RunID)
			})
		})
	}
}

func TestTheIdentityIsWhatInfoSays(t *testing.T) {
	t.Parallel()
	id := pool.ParseIdentity("# Server\r\nrun_id:abc\r\nuptime_in_seconds:5\r\n", nil)
	assert.Equal(t, pool.Identity{RunID: "abc", Uptime: 5 * time.Second, Server: id.Server}, id)
	assert.NotZero(t, id.Server)
	for _, uptime := range []string{"0", "-1", "99999999999"} { // the clock was set since the start
		id = pool.ParseIdentity("run_id:abc\nuptime_in_seconds:"+uptime, nil)
		assert.Equal(t, pool.Identity{RunID: "abc", Server: id.Server}, id)
	}
	for _, text := range []string{
		"", "run_id:abc",
		"run_id:abc\r\nuptime_in_seconds:9999999999999999999999",
	} {
		require.Error(t, pool.ParseIdentity(text, nil).Err, text)
	}
	assert.Equal(t, pool.Identity{Uptime: 5 * time.Second}, pool.ParseIdentity("uptime_in_seconds:5", nil))
	denied := redis.Error("NOPERM")
	assert.Equal(t, pool.Identity{Err: denied}, pool.ParseIdentity("run_id:abc\r\nuptime_in_seconds:5", denied))
}

func FuzzParseIdentity(f *testing.F) {
	f.Add("# Server\r\nrun_id:abc\r\nuptime_in_seconds:5\r\n")
	f.Add("uptime_in_seconds:-5\nrun_id:")
	f.Add("run_id:a:b\r\nuptime_in_seconds:3153600000")
	f.Fuzz(func(t *testing.T, text string) {
		id := pool.ParseIdentity(text, nil)
		assert.GreaterOrEqual(t, id.Uptime, time.Duration(0))
		if id.Err != nil {
			assert.Zero(t, id.Uptime, "or the guard could rely on it")
			return
		}
		assert.Contains(t, text, id.RunID)
		assert.Contains(t, text, "uptime_in_seconds:")
		assert.NotContains(t, id.RunID, "\n")
	})
}

// What a server returns for a hash would be sent with every call.
func TestAHashOfAnotherSizeIsNotUsed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		commands := make(chan string, 1)
		f := serve(t, &fake{
			load:   func(int, string) string { return bulk(strings.Repeat("a", 1_000_000)) },
			handle: func(_ int, _ net.Conn, args []string) string { commands <- args[0]; return ":1\r\n" },
		})
		f.rig(t).mustCall(t, acquire("key", "token"))
		require.Equal(t, "EVAL", <-commands)
	})
}
