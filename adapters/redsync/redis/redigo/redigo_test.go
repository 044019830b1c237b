package redigo_test

import (
	"testing"
	"testing/synctest"

	redigolib "github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestANodeThatHangsIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, 1)
		p := &redigolib.Pool{Dial: func() (redigolib.Conn, error) {
			return redigolib.Dial("tcp", c.Addrs()[0], redigolib.DialContextFunc(c.Dial))
		}}
		defer p.Close()
		conn, err := redigo.NewPool(p).Get(t.Context())
		require.NoError(t, err)
		defer conn.Close()
		c.Node(0).Hang()
		_, err = conn.Get("key")
		require.Error(t, err)
	})
}
