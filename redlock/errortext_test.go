package redlock_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAnErrorBeginsWithItsCause(t *testing.T) {
	const one, two = "node1.redlocktest:6379", "node2.redlocktest:6379"
	held := func(n *redlocktest.Node) { n.Set(job, "abcdefghijklmnopqrstuv.web1", time.Minute) }
	for _, test := range []struct {
		nodes, faulty int
		fault         func(*redlocktest.Node)
		want          string
	}{
		{1, 1, held, `"job" is held by web1 (waited 1s)`},
		{
			1, 1, func(n *redlocktest.Node) { n.SetError("NOAUTH Authentication required.") },
			`wrong or missing password: NOAUTH Authentication required. (` + one + `); cannot acquire "job"`,
		},
		{1, 1, (*redlocktest.Node).Hang, `no reply within the node timeout (` + one + `); cannot acquire "job" (waited 1s)`},
		{
			3, 2, (*redlocktest.Node).Stop,
			`connection refused (` + one + ", " + two + `); cannot acquire "job" (waited 1s; 2 of 3 nodes needed: 1 granted, 2 failed)`,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, test.nodes)
			l := newLocker(t, c)
			each(c, upTo(test.faulty), test.fault)
			_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(time.Second))
			require.EqualError(t, err, "redlock: "+test.want)
		})
	}
}

func TestTheErrorOfAnInterruptedWaitBeginsWithTheCauseOfTheContext(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 1), redlock.WithOwner("web1"))
		acquired(t, l, job)
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(errors.New("shutting down")) })
		_, err := l.Acquire(ctx, job)
		require.EqualError(t, err, `redlock: shutting down: context canceled; "job" is held by web1 (waited 1s)`)
	})
}

func TestACauseThatNodesShareIsGivenOnceEvenIfTheirTimesDiffer(t *testing.T) {
	err := &redlock.QuorumError{Op: "acquire", Names: []string{job}, Outcome: redlock.ErrNoQuorum, Quorum: 3, Nodes: []redlock.NodeError{
		{Addr: "a", Err: &pool.PausedError{Left: 11500 * time.Millisecond}},
		{Addr: "b", Err: &pool.PausedError{Left: 1500 * time.Millisecond}},
		{Addr: "c", Err: &pool.PausedError{Left: 2 * time.Second}},
		{Addr: "d", Err: &pool.PausedError{Left: time.Minute}},
		{Addr: "e", Err: &pool.PausedError{Left: 5 * time.Second}},
	}}
	require.EqualError(t, err, "redlock: the guard pauses new locks for another 2s to 1m0s, "+
		`after a restart, a flush, a failover or the first use of the server (a, b, c, d, e); cannot acquire "job"`)
}

func TestACauseThatNodesShareIsGivenOnceWithTheAddressesOfTheirNames(t *testing.T) {
	refusedAt := func(host byte) error {
		return &net.OpError{Op: "dial", Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, host), Port: 1}, Err: errors.New("connection refused")}
	}
	err := &redlock.QuorumError{Op: "acquire", Names: []string{job}, Outcome: redlock.ErrNoQuorum, Quorum: 2, Nodes: []redlock.NodeError{
		{Addr: "a:1", Err: refusedAt(1)}, {Addr: "192.0.2.3:1", Err: refusedAt(3)}, {Addr: "b:1", Err: refusedAt(2)},
	}}
	require.EqualError(t, err, `redlock: connection refused at 192.0.2.1:1, 192.0.2.2:1 (a:1, b:1); connection refused (192.0.2.3:1); cannot acquire "job"`)
}

func TestARefusedPasswordOfAURLIsToldHowToWriteAPercentSign(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		c.Node(0).SetError("WRONGPASS invalid username-password pair", "AUTH")
		l, err := redlock.New([]string{"redis://:HID%41@" + c.Addrs()[0]}, redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		defer l.Close()

		_, err = l.TryAcquire(t.Context(), job)
		require.ErrorContains(t, err, "%25")
		require.NotContains(t, err.Error(), "HID")

		withoutURL := coldLocker(t, c, redlock.WithCredentials(func(context.Context) (string, string, error) { return "", "HID", nil }))
		_, err = withoutURL.TryAcquire(t.Context(), job)
		require.ErrorContains(t, err, "WRONGPASS")
		require.NotContains(t, err.Error(), "%25")
	})
}
