package pool_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

// A release needs no proof, and gets its reply at once.
func TestRepliesDoNotEndTheSilenceForACallThatLacksItsProof(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var connect atomic.Int64
		f, _ := guardable(t, nil)
		f.opened = func(int, net.Conn) bool {
			time.Sleep(time.Duration(connect.Load()))
			return true
		}
		r := f.rig(t, withFailoverGuard)
		r.mustCall(t, renew())
		connect.Store(int64(timeout / 2))
		time.Sleep(5 * time.Second)

		r.send(newBox(), acquire("key", "token"))
		time.Sleep(timeout / 4)
		r.mustCall(t, release("other"))
		assert.Equal(t, timeout/4, r.Pool.Readiness(0).Silence)
		time.Sleep(time.Second) // The last connection is still being opened.
	})
}

// The pool would repeat the call on a new connection, which may lead to a new master.
func TestARefusalIsDeliveredIfItsCallIsNoLongerWanted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var demoted atomic.Bool
		b := newBox()
		f := serve(t, &fake{handle: func(n int, _ net.Conn, _ []string) string {
			if n == 1 && demoted.Load() {
				b.unwanted.Store(true)
				return readOnly
			}
			return ":1\r\n"
		}})
		r := f.rig(t)
		r.mustCall(t, acquire("first", "token"))
		demoted.Store(true)

		result := b.await(t, r.send(b, acquire("key", "token")))
		require.ErrorContains(t, result.Err, "READONLY")
		assert.Equal(t, pool.Answered, result.Sent)
	})
}
