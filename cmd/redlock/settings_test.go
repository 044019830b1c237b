package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"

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
		{"", "", 30 * time.Second},
		{"REDLOCK_FAILOVER_GUARD=1m", "", 30 * time.Second},
		{"REDLOCK_FAILOVER_GUARD=10s REDLOCK_TTL=", "", 10 * time.Second},
		{"REDLOCK_PREVIOUS_FAILOVER_GUARD=5s", "--restart-guard 20s", 5 * time.Second},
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

func TestThePasswordInTheEnvironmentServesAddressesWithoutOne(t *testing.T) {
	t.Setenv("REDLOCK_PASSWORD", "new")
	t.Setenv("REDLOCK_PREVIOUS_PASSWORD", "old")
	for _, test := range []struct {
		flags, address string
		previous       bool
		want           string
	}{
		{"", "a:1", false, ":new"},
		{"", "a:1", true, ":old"},
		{"--user ann", "a:1", false, "ann:new"},
		{"", "redis://:its-own@a", false, ""},
	} {
		address, err := pool.ParseAddress(test.address)
		require.NoError(t, err)
		list, got := listFlags{runnerOf(t, "", test.flags).Command, test.previous}, ""
		if credentials := list.variableCredentials([]pool.Address{address}); credentials != nil {
			user, password, _ := credentials(t.Context())
			got = user + ":" + password
		}
		assert.Equal(t, test.want, got, test)
	}
	_, _, err := listFlags{Command: runnerOf(t, "", "--nodes a:1 --user ann").Command}.options(t.Context(), slog.Default())
	require.NoError(t, err, "a user needs no password file then")
}
