package failover

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// The simulation tests the rules for an address. These tests show that real servers give the signs that they need.

// A pair is a master and its replica behind an address, whose first pause is over.
type pair struct {
	t         *testing.T
	old, next *servers.Server
	address   *proxy.Proxy
}

func startPair(t *testing.T) *pair {
	t.Helper()
	group, err := servers.For(t).Group("", 1, 0)
	require.NoError(t, err)
	p := &pair{t: t, old: group.Master, next: group.Replicas[0], address: proxy.Front(t, []string{group.Master.Addr()})[0]}

	fields, err := p.old.Info()
	require.NoError(t, err)
	p.order(p.old, "SET", "redlock:guard:", fields["master_replid"]+" 1")
	require.NoError(t, servers.Await("an online replica", func() (bool, error) {
		acknowledged, err := p.old.Do("WAIT", 1, 100)
		return acknowledged == int64(1), err
	}))
	return p
}

func (p *pair) order(s *servers.Server, command string, args ...any) {
	p.t.Helper()
	_, err := s.Do(command, args...)
	require.NoError(p.t, err)
}

func (p *pair) locker(opts ...redlock.Option) *redlock.Locker {
	p.t.Helper()
	l, err := redlock.New([]string{p.address.Addr()}, append(opts, redlock.WithNodeTimeout(5*time.Second))...)
	require.NoError(p.t, err)
	p.t.Cleanup(func() { _ = l.Close() })
	return l
}

func (p *pair) pauseOf(l *redlock.Locker) time.Duration {
	p.t.Helper()
	_, err := l.TryAcquire(p.t.Context(), "free")
	var refusal *redlock.QuorumError
	require.ErrorAs(p.t, err, &refusal)
	return refusal.Pause
}

func TestOnlyADemotionLetsAShortLockGoOnToAPromotedReplica(t *testing.T) {
	t.Parallel()
	for _, demoted := range []bool{false, true} {
		p := startPair(t)
		l := p.locker(redlock.WithTTL(20 * time.Second))
		k, err := l.TryAcquire(t.Context(), "job", redlock.WithAutoRenew(false))
		require.NoError(t, err)

		p.order(p.next, "REPLICAOF", "NO", "ONE")
		if demoted {
			host, port, _ := net.SplitHostPort(p.next.Addr())
			p.order(p.old, "REPLICAOF", host, port)
		}
		p.address.Retarget(p.next.Addr())
		time.Sleep(2 * time.Second) // The proof of the old master ends.

		err = k.Renew(t.Context())
		assert.Equal(t, demoted, err == nil, err)
		assert.Greater(t, p.pauseOf(l), 28*time.Second, "the pause of a server that was never promoted")
	}
}

func TestAMasterThatHasLostItsReplicaPausesAfterASilence(t *testing.T) {
	t.Parallel()
	shortGuard := redlock.WithFailoverGuard(time.Second)
	const silence = 7 * time.Second // It is enough under that guard.
	p := startPair(t)
	_, err := p.locker(shortGuard).TryAcquire(t.Context(), "first", redlock.WithAutoRenew(false))
	require.NoError(t, err)

	p.order(p.next, "REPLICAOF", "NO", "ONE")
	time.Sleep(silence)
	assert.Positive(t, p.pauseOf(p.locker(shortGuard)))
}
