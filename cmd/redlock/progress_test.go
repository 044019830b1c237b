//go:build unix

package main

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAWaitIsExplainedOnceAfterAMoment(t *testing.T) {
	const node = " (node1.redlocktest:6379); "
	taken := func(n *redlocktest.Node) error {
		n.Set("job", "abcdefghijklmnopqrstuv.web1", time.Minute)
		return nil
	}
	down := func(n *redlocktest.Node) error {
		n.Stop()
		return nil
	}
	for want, test := range map[string]struct {
		progress *progress
		fault    func(*redlocktest.Node) error
	}{
		`"job" is held by web1; waiting without a limit (see --wait)`: {&progress{}, taken},
		`"job" is held by web1; waiting up to 1m0s`:                   {&progress{limit: time.Minute}, taken},
		`no permit of "exports" is free; waiting up to 1m0s`:          {&progress{limit: time.Minute, semaphore: "exports"}, taken},
		"connection refused" + node + "retrying for up to 5s":         {&progress{tolerance: 5 * time.Second}, down},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := harness.NewCluster(t, 1)
			require.NoError(t, test.fault(c.Node(0)))
			l := harness.ColdLocker(t, c, redlock.WithObserver(test.progress))
			var shown buffer
			defer test.progress.show(t.Context(), &shown)()
			_, err := l.Acquire(t.Context(), "job", redlock.WithMaxWait(moment-time.Millisecond))
			require.True(t, errors.Is(err, redlock.ErrTaken) || errors.Is(err, redlock.ErrNoQuorum), err)
			require.Empty(t, shown.String())
			time.Sleep(10 * moment)
			require.Regexp(t, `^redlock: [^\n]*\n$`, shown.String())
			require.Contains(t, shown.String(), want+"\n")
		})
	}
}
