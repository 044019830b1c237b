package redlock_test

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
)

func TestMain(m *testing.M) {
	// An example cannot skip itself, and this one waits out two pauses in real time.
	if flag.Parse(); testing.Short() && flag.Lookup("test.skip").Value.String() == "" {
		_ = flag.Set("test.skip", "^ExampleWithFailoverGuard$")
	}
	goleak.VerifyTestMain(m)
}

const job = harness.Job

type wiretap = harness.Wiretap

var (
	outcomes           = harness.Outcomes
	parallel           = harness.Parallel
	newCluster         = harness.NewCluster
	newLocker          = harness.NewLocker
	warm               = harness.Warm
	coldLocker         = harness.ColdLocker
	acquired           = harness.Acquired
	released           = harness.Released
	renewed            = harness.Renewed
	each               = harness.Each
	upTo               = harness.UpTo
	commands           = harness.Commands
	calls              = harness.Calls
	requireHolders     = harness.RequireHolders
	requireFree        = harness.RequireFree
	requireQuorumError = harness.RequireQuorumError
	requireShape       = harness.RequireShape
	requireOutcome     = harness.RequireOutcome
	isDone             = harness.IsDone
	took               = harness.Took
	newWiretap         = harness.NewWiretap
	newBentClock       = harness.NewBentClock
	errTest            = harness.ErrTest
	validFor           = harness.ValidFor
	withClock          = harness.WithClock
)

func withRefill(on bool) redlock.LockOption {
	return config.LockFunc(func(c *config.Lock) { c.Compat.Sparing = !on })
}

// withDrawToken makes a lock get its tokens from draw, as the adapter for redsync does.
func withDrawToken(draw func() (string, error)) redlock.LockOption {
	return config.LockFunc(func(c *config.Lock) { c.Compat.DrawToken = draw })
}
