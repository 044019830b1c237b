package redlockgocron_test

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

// runsAfterARestart returns when two replicas start a job of 8 s, if the only node restarts between their calls.
func runsAfterARestart(t *testing.T, minHold time.Duration, opts ...redlock.Option) (starts []time.Duration) {
	t.Helper()
	bubble(t, 1, func(t *testing.T, s *scene) {
		for _, first := range []time.Duration{0, 2 * time.Second} {
			s.start(gocron.WithDistributedLocker(s.locker(minHold, opts...)), replica{first: first, every: time.Hour, takes: 8 * time.Second})
		}

		time.Sleep(1500 * time.Millisecond)
		require.NoError(t, s.nodes.Node(0).RestartEmpty())
		time.Sleep(2 * time.Minute)
		starts = s.started()
	})
	return starts
}

func TestRunsDoNotOverlapAfterARestartByDefault(t *testing.T) {
	for _, minHold := range []time.Duration{4 * time.Second, time.Minute} {
		starts := runsAfterARestart(t, minHold)
		require.NotEmpty(t, starts)
		for _, later := range starts[1:] {
			assert.GreaterOrEqual(t, later, 8*time.Second, "with a minimum hold of %v", minHold)
		}
		assert.Equal(t, seconds(0, 2), runsAfterARestart(t, minHold, redlock.WithoutGuard()), "with a minimum hold of %v", minHold)
	}
}
