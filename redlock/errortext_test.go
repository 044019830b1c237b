package redlock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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
