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
	restart := (*redlocktest.Node).RestartEmpty
	none, failoverGuard, restartGuard := redlock.WithFencing(false), redlock.WithFailoverGuard(17*time.Second), redlock.WithRestartGuard(20*time.Second)
	for want, test := range map[string]struct {
		progress *progress
		fault    func(*redlocktest.Node) error
		guard    redlock.Option
	}{
		`"job" is held by web1; waiting without a limit (see --wait)`: {&progress{}, taken, none},
		`"job" is held by web1; waiting up to 1m0s`:                   {&progress{limit: time.Minute}, taken, none},
		`no permit of "exports" is free; waiting up to 1m0s`:          {&progress{limit: time.Minute, semaphore: "exports"}, taken, none},
		"connection refused" + node + "retrying for up to 5s":         {&progress{tolerance: 5 * time.Second}, down, none},
		"or its first use" + node + "waiting for its end":             {&progress{}, restart, failoverGuard},
		"or its first use" + node + "waiting up to 9s":                {&progress{limit: 9 * time.Second}, restart, failoverGuard},
		"forgotten some" + node + "waiting up to 9s":                  {&progress{limit: 9 * time.Second, tolerance: 5 * time.Second}, restart, restartGuard},
		"forgotten some" + node + "waiting for its end":               {&progress{limit: time.Second, waitsForGuard: true}, restart, restartGuard},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := harness.NewCluster(t, 1)
			require.NoError(t, test.fault(c.Node(0)))
			l := harness.ColdLocker(t, c, test.guard, redlock.WithObserver(test.progress))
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
