package proxy_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A star is a network with one server.
type star struct {
	*proxy.Network
	node   *redlocktest.Node
	server []*proxy.Party
	addr   string
}

func newStar(t *testing.T) star {
	t.Helper()
	network, err := proxy.NewNetwork()
	if errors.Is(err, proxy.ErrNoAliases) {
		t.Skip(err)
	}
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, network.Close()) })
	server, front, err := network.Server()
	require.NoError(t, err)
	node := redlocktest.Start(t, 1).Node(0)
	front.Retarget(node.Addr())
	return star{network, node, []*proxy.Party{server}, front.Addr()}
}

func (s star) dial(t *testing.T, from *proxy.Party) redis.Conn {
	t.Helper()
	conn, err := redis.Dial("tcp", s.addr, redis.DialContextFunc(from.Dial), redis.DialReadTimeout(5*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestACutHoldsBackOnlyItsPartiesUntilItHeals(t *testing.T) {
	t.Parallel()
	s := newStar(t)
	far := s.Client()
	conn := s.dial(t, far)
	s.Cut(s.server, []*proxy.Party{far})
	set(t, conn, "k")

	ctx, cancel := context.WithTimeout(t.Context(), timeLimit)
	defer cancel()
	_, err := far.Dial(ctx, "tcp", s.addr)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	exists, err := redis.Bool(s.dial(t, s.Client()).Do("EXISTS", "k"))
	require.NoError(t, err)
	require.False(t, exists)

	s.Heal()
	requireKey(t, s.node)
}

func TestASlowRouteDelaysBothDirections(t *testing.T) {
	t.Parallel()
	s := newStar(t)
	far := s.Client()
	s.Slow([]*proxy.Party{far}, s.server, timeLimit)
	began := time.Now()
	_, err := s.dial(t, far).Do("PING")
	require.NoError(t, err)
	require.GreaterOrEqual(t, time.Since(began), 2*timeLimit)
}

func TestAPartyCannotDialAroundTheProxy(t *testing.T) {
	t.Parallel()
	s := newStar(t)
	_, err := s.Client().Dial(t.Context(), "tcp", s.node.Addr())
	require.Error(t, err)
}
