package pool_test

import (
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

const readOnly = "-READONLY You can't write against a read only replica.\r\n"

func TestARefusalThatANewConnectionCuresCostsNoCall(t *testing.T) {
	t.Parallel()
	for _, refusal := range []string{
		readOnly,
		"-ERR Error running script (call to f_9f): @user_script:12: " + readOnly, // Redis 6
		"-NOREPLICAS Not enough good replicas to write.\r\n",
		"-NOAUTH Authentication required.\r\n",
		"-NOPERM this user has no permissions to run the 'evalsha' command\r\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var refuses atomic.Bool
			f := serve(t, &fake{
				info: func(n int) string { return info(strconv.Itoa(n), 1000) },
				handle: func(n int, _ net.Conn, _ []string) string {
					if n == 1 && refuses.Load() {
						return refusal
					}
					return ":1\r\n"
				},
			})
			r, b := f.rig(t), newBox()
			r.mustCall(t, renew())
			refuses.Store(true)
			for _, id := range []int{r.send(b, renew()), r.send(b, acquire("key", "token")), r.send(b, release("key"))} {
				require.NoError(t, b.await(t, id).Err, refusal)
			}
			assert.EqualValues(t, 2, f.dials.Load(), refusal)
		})
	}
}

func TestARetiredUserIsReplacedAsSoonAsThereAreNewCredentials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var user atomic.Value
		var logins sync.Map // the user of each connection
		user.Store("blue")
		f := serve(t, &fake{handle: func(n int, _ net.Conn, args []string) string {
			if login, known := logins.LoadOrStore(n, args[1]); known && login == "blue" {
				return "-NOPERM this user has no permissions to run the 'evalsha' command\r\n"
			}
			return "+OK\r\n"
		}})
		r := f.rig(t, withCredentials(func(context.Context) (string, string, error) { return user.Load().(string), "secret", nil }))
		for range 100 {
			require.ErrorContains(t, r.call(t, renew()).Err, "NOPERM")
			time.Sleep(100 * time.Millisecond)
		}
		assert.LessOrEqual(t, f.dials.Load(), int64(13), "about one connection a second")
		user.Store("green")
		time.Sleep(time.Second)
		r.mustCall(t, renew())
	})
}

func TestAnOldMasterIsNoPermanentFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var deposed atomic.Bool
		f := serve(t, &fake{handle: func(int, net.Conn, []string) string {
			if deposed.Load() {
				return readOnly
			}
			return ":1\r\n"
		}})
		r := f.rig(t)
		r.mustCall(t, acquire("key", "token"))
		time.Sleep(time.Hour)
		deposed.Store(true)
		for range 20 { // the name still leads there
			err := r.call(t, acquire("key", "token")).Err
			require.Error(t, err)
			require.False(t, pool.Permanent(err), "%v", err)
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func TestAReplicaIsAPermanentFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := serve(t, &fake{handle: func(int, net.Conn, []string) string { return readOnly }})
		r := f.rig(t)
		require.True(t, pool.Permanent(r.call(t, renew()).Err))
		for range 100 {
			r.call(t, renew())
			time.Sleep(100 * time.Millisecond)
		}
		assert.LessOrEqual(t, r.Stat().Connects, 1+2*10, "twice a second")
	})
}
