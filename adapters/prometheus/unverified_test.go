package redlockprom_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A dialIncident makes new connections to the first node fail, while the open one works.
type dialIncident struct {
	nodes int
	wait  time.Duration // of each call
	kind  string
	err   error // nil if the dial hangs
}

func TestANodeThatTheGuardCannotVerifyIsLoggedCountedAndLeftOut(t *testing.T) {
	wrongPassword := redis.Error("WRONGPASS invalid username-password pair")
	for name, incident := range map[string]dialIncident{
		"password":               {nodes: 1, kind: "denied", err: wrongPassword},
		"password, waiting":      {nodes: 1, wait: 3 * time.Second, kind: "denied", err: wrongPassword},
		"password, one of three": {nodes: 3, kind: "denied", err: wrongPassword},
		"certificate":            {nodes: 1, kind: "tls", err: &tls.CertificateVerificationError{Err: errors.New("expired")}},
		"lookup":                 {nodes: 1, kind: "unreachable", err: &net.DNSError{Err: "no such host"}},
		"maxclients":             {nodes: 1, kind: "answer", err: redis.Error("ERR max number of clients reached")},
		"hung dial":              {nodes: 1, kind: "timeout"},
		"hung dial, waiting":     {nodes: 1, wait: time.Second, kind: "timeout"},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, incident.play) })
	}
}

func (d dialIncident) play(t *testing.T) {
	var (
		log     bytes.Buffer
		failing atomic.Bool
	)
	cluster := redlocktest.StartPiped(t, d.nodes)
	first := cluster.Node(0).Addr()
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		switch {
		case addr != first || !failing.Load():
			return cluster.Dial(ctx, network, addr)
		case d.err != nil:
			return nil, d.err
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for i := 1; i < d.nodes; i++ {
		cluster.Node(i).SetDelay(time.Millisecond) // The first node is heard in time when it recovers.
	}
	c, read := newCollector(t)
	locker, err := redlock.New(cluster.Addrs(), redlock.WithFailoverGuard(redlock.DefaultTTL),
		redlock.WithObserver(c), redlock.WithDialer(dial), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	require.NoError(t, err)
	defer locker.Close()
	c.Track(locker)
	work(t, locker, 20*time.Second) // This outlasts the first pause.

	const calls = 20
	failing.Store(true)
	time.Sleep(2 * time.Second) // The last proof ends.
	for range calls {
		_ = locker.Do(t.Context(), "work", func(context.Context, *redlock.Lock) error { return nil }, redlock.WithMaxWait(d.wait))
		time.Sleep(time.Second)
	}
	assert.GreaterOrEqual(t, read.value("redlock_node_errors_total{kind="+d.kind+",node="+first+"}"), float64(calls))
	assert.InDelta(t, d.nodes/2-1, read.value("redlock_quorum_margin"), 0)
	assert.InDelta(t, 1, read.value("redlock_node_up{node="+first+"}"), 0)

	failing.Store(false)
	work(t, locker, 20*time.Second)
	assert.InDelta(t, d.nodes/2, read.value("redlock_quorum_margin"), 0)
	require.NoError(t, locker.Close())
	assert.Equal(t, 1, strings.Count(log.String(), "cannot vote"), log.String())
	assert.Equal(t, 1, strings.Count(log.String(), "votes again"), log.String())
}
