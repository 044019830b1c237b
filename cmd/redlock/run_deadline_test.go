package main

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// runnerWith returns the runner that some flags of run give.
func runnerWith(t *testing.T, flags ...string) (r *runner) {
	t.Helper()
	program := rest{os.Args[0]}
	root := newRoot(program)
	root.Command("run").Action = func(_ context.Context, c *cli.Command) (err error) {
		r, err = newRunner(c, program)
		return err
	}
	require.NoError(t, root.Run(t.Context(), append([]string{"redlock", "run", "job"}, flags...)))
	return r
}

func TestAJobSurvivesTheOutageThatTheManualStates(t *testing.T) {
	type fault struct {
		ttl, lasts time.Duration
		hangs      bool
	}
	// The first is the slowest failover that was measured for package outage.
	faults := []fault{{10 * time.Second, 4100 * time.Millisecond, true}}
	// Up to a TTL of 15 s, the default grace is a third of it.
	for _, ttl := range []time.Duration{3 * time.Second, 10 * time.Second, 15 * time.Second, 90 * time.Second} {
		faults = append(faults, fault{ttl, outage.Survived(ttl), false}, fault{ttl, outage.Survived(ttl), true})
	}
	for _, f := range faults {
		r, ttl := runnerWith(t, "--ttl", f.ttl.String()), f.ttl
		for step := range 8 { // The worst moment is just before a renewal, which has jitter.
			synctest.Test(t, func(t *testing.T) {
				c := redlocktest.StartPiped(t, 1)
				locker, err := redlock.New(c.Addrs(), append(r.lockOptions(), redlock.WithDialer(c.Dial), redlock.WithFailoverGuard(ttl))...)
				require.NoError(t, err)
				defer locker.Close()
				lock, err := locker.Acquire(t.Context(), "job")
				require.NoError(t, err)
				held, done := keep(t.Context(), lock, r.grace, r.margin())
				defer done()
				time.Sleep(ttl/runRenewals - time.Duration(step)*ttl/600)
				harness.Outage(t, c.Node(0), f.lasts, f.hangs)
				time.Sleep(ttl)
				require.NoError(t, context.Cause(held), "%+v", f)
			})
		}
	}
}
