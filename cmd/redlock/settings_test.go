package main

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/settings"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// runnerOf returns the runner for some variables and flags, without running it.
func runnerOf(t *testing.T, env, flags string) (r *runner) {
	t.Helper()
	defer setenv(strings.Fields(env))()
	root := newRoot(nil)
	root.Writer, root.ErrWriter = io.Discard, io.Discard
	root.Command("run").Action = func(_ context.Context, c *cli.Command) (err error) {
		r, err = newRunner(c, rest{os.Args[0]})
		return err
	}
	require.NoError(t, root.Run(t.Context(), strings.Fields("redlock run "+flags+" job")))
	return r
}

func TestTheDefaultTTLFitsWithinTheGuards(t *testing.T) {
	for _, test := range []struct {
		env, flags string
		want       time.Duration
	}{
		{"", "", 10 * time.Second},
		{"", "--no-guard", 10 * time.Second},
		{"REDLOCK_NO_GUARD=true", "", 10 * time.Second},
		{"REDLOCK_FAILOVER_GUARD=1m", "", 10 * time.Second},
		{"REDLOCK_FAILOVER_GUARD=10s REDLOCK_TTL=", "", 10 * time.Second},
		{"REDLOCK_PREVIOUS_NODES=a:1 REDLOCK_PREVIOUS_FAILOVER_GUARD=5s", "--restart-guard 20s", 5 * time.Second},
		{"REDLOCK_PREVIOUS_NODES=a:1 REDLOCK_PREVIOUS_RESTART_GUARD=", "--restart-guard 20s", 10 * time.Second},
		{"REDLOCK_TTL=20s", "--restart-guard 10s", 20 * time.Second}, // The library refuses that.
		{"REDLOCK_TTL=20s", "--ttl 1m", time.Minute},
	} {
		assert.Equal(t, test.want, runnerOf(t, test.env, test.flags).ttl, test)
	}
}

func TestAJobWithATTLOfTenSecondsSurvivesAStallOfThree(t *testing.T) {
	r := runnerOf(t, "", "--ttl 10s")
	synctest.Test(t, func(t *testing.T) {
		c := redlocktest.StartPiped(t, 1)
		l, err := redlock.New(c.Addrs(), append(r.lockOptions(), redlock.WithDialer(c.Dial), redlock.WithFailoverGuard(r.ttl))...)
		require.NoError(t, err)
		defer l.Close()
		lock, err := l.Acquire(t.Context(), "job")
		require.NoError(t, err)
		held, done := keep(t.Context(), lock, r.grace, r.margin())
		defer done()
		for calm := time.Second; calm < 6*time.Second; calm += 250 * time.Millisecond {
			time.Sleep(calm)
			c.Node(0).Hang()
			time.Sleep(3 * time.Second)
			c.Node(0).Resume()
			require.NoError(t, context.Cause(held), "%v after the last stall", calm)
		}
	})
}

func TestTheVariablesForWaitingServeOnlyRunsThatWait(t *testing.T) {
	const both = "REDLOCK_OUTAGE_TOLERANCE=15s REDLOCK_WAIT_FOR_GUARD=true"
	for _, test := range []struct {
		env, flags string
		tolerance  time.Duration
		waits      bool
	}{
		{"", "", 5 * time.Second, true},
		{both, "", 15 * time.Second, true},
		{both, "--wait 1", 15 * time.Second, true},
		{both, "--outage-tolerance 1s --wait-for-guard=false", time.Second, false},
		{both, "--try", 5 * time.Second, true},
		{both, "--wait 0", 5 * time.Second, true},
		{both, "--try --wait-for-guard=false", 5 * time.Second, false},
		{"REDLOCK_WAIT_FOR_GUARD=false", "", 5 * time.Second, false},
		{"REDLOCK_WAIT_FOR_GUARD=false", "--try", 5 * time.Second, true},
		{"REDLOCK_OUTAGE_TOLERANCE=15s REDLOCK_WAIT_FOR_GUARD=false", "--once 1m", 5 * time.Second, true},
		{"REDLOCK_OUTAGE_TOLERANCE=0", "", 0, true},
		{"REDLOCK_OUTAGE_TOLERANCE=-1s REDLOCK_WAIT_FOR_GUARD=yes", "", 5 * time.Second, true},
	} {
		var c config.Locker
		for _, o := range runnerOf(t, test.env, "--restart-guard 30s "+test.flags).lockOptions() {
			c.Apply(o)
		}
		assert.Equal(t, test.tolerance, c.Lock.OutageTolerance, test)
		assert.Equal(t, test.waits, c.Lock.WaitForGuard, test)
	}
}

func TestTheCommandHasTheLibrarysDefaultsForNodes(t *testing.T) {
	r := runnerOf(t, "", "")
	defer setenv([]string{"REDLOCK_NODES=a:1", "REDLOCK_PREVIOUS_NODES=b:1", "REDLOCK_PREVIOUS_KEY_PREFIX="})()
	ours, err := connect(t.Context(), r.Command, r.log)
	require.NoError(t, err)
	defer ours.Close()
	theirs, err := redlock.New([]string{"a:1"})
	require.NoError(t, err)
	defer theirs.Close()
	for _, got := range []pool.Config{node.SetOf(ours).Node, node.SetOf(ours).Previous.Node} {
		got.Hooks.Hints = node.SetOf(theirs).Node.Hooks.Hints // They name the command's variables.
		assert.EqualExportedValues(t, node.SetOf(theirs).Node, got, "give nodeOptions the same default")
	}
}

// Otherwise a typo would count as 0 or false.
func TestAVariableRefusesWhatItsFlagRefuses(t *testing.T) {
	for _, name := range settings.All() {
		if _, _, errs := program(t.Context(), nil, "run", "--"+name+"=banana"); !strings.Contains(errs, "invalid value") {
			assert.NotEqual(t, settings.TTL, name, "the flag parser words its refusal differently: %s", errs)
			continue
		}
		_, _, errs := program(t.Context(), []string{settings.Variable(name) + "=banana"}, "run", "job", "--", os.Args[0])
		assert.Contains(t, errs, settings.Variable(name)+": ", "add the setting to Source.Malformed")
	}
}
