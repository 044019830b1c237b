package goredis_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A tunnelledConn refuses deadlines, as a connection through SSH does.
type tunnelledConn struct{ net.Conn }

func (tunnelledConn) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (tunnelledConn) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }

// askWhetherMoved sends the Locker's question through a client.
func askWhetherMoved(t *testing.T, client *redis.Client) (moved bool) {
	t.Helper()
	node, err := goredis.Node(client, 1)
	require.NoError(t, err)
	return node.Moved(t.Context(), pool.Identity{RunID: "another", Server: 1}, nil)
}

func TestFollowingSetsNoDeadlineThatTheClientHasTurnedOff(t *testing.T) {
	c := redlocktest.Start(t, 1)
	var dials atomic.Int32
	client := redis.NewClient(&redis.Options{
		Addr: c.NumericAddrs()[0], ReadTimeout: -2, WriteTimeout: -2,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials.Add(1)
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return tunnelledConn{conn}, err
		},
	})
	defer func() { require.NoError(t, client.Close()) }()
	require.NoError(t, client.Ping(t.Context()).Err())
	require.True(t, askWhetherMoved(t, client))
	require.NoError(t, client.Ping(t.Context()).Err())
	require.EqualValues(t, 1, dials.Load())
}

func TestAQuestionOutlastsTheTimeoutOfAClient(t *testing.T) {
	const none = -1
	for _, timeout := range []time.Duration{100 * time.Millisecond, time.Minute, none} {
		synctest.Test(t, func(t *testing.T) {
			c := redlocktest.StartPiped(t, 1)
			dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
				return c.Dial(ctx, network, c.Addrs()[0])
			}
			client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", Dialer: dial, ReadTimeout: timeout, MaxRetries: none})
			defer func() { require.NoError(t, client.Close()) }()
			require.NoError(t, client.Ping(t.Context()).Err())
			c.Node(0).Hang()
			began := time.Now()
			require.False(t, askWhetherMoved(t, client))
			require.Equal(t, 15*time.Second, time.Since(began))
			require.False(t, askWhetherMoved(t, client))
			require.EqualValues(t, 1, client.PoolStats().Misses, "a question has made the client dial")
		})
	}
}

func TestQuestionsTakeOnlyIdleConnectionsOfAClientWithoutDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, 1)
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
			return c.Dial(ctx, network, c.Addrs()[0])
		}
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", Dialer: dial, ReadTimeout: -2, WriteTimeout: -2})
		defer func() { require.NoError(t, client.Close()) }()
		var answers atomic.Int32
		askThrice := func() {
			for range 3 {
				node, err := goredis.Node(client, 1) // The redsync adapter may call this for each question.
				require.NoError(t, err)
				go func() {
					if node.Moved(t.Context(), pool.Identity{RunID: "another", Server: 1}, nil) {
						answers.Add(1)
					}
				}()
			}
			time.Sleep(time.Minute)
		}
		require.NoError(t, client.Ping(t.Context()).Err())
		c.Node(0).SetReplyDelay(10 * time.Millisecond)
		askThrice()
		require.EqualValues(t, 3, answers.Load(), "Lockers that share a client must each get an answer")
		c.Node(0).Hang()
		askThrice()
		require.EqualValues(t, 1, client.PoolStats().TotalConns)
	})
}
