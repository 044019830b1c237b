package sim_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// scheduledJob returns a function that tries to run a job, once the first pause is over.
func scheduledJob(t *testing.T, c *sim.Cluster, runs *atomic.Int32, wait time.Duration) func() {
	t.Helper()
	c.SetSteady()
	l, err := redlock.New(c.Addrs(), redlock.WithDialer(c.Dialer(0)), redlock.WithFailoverGuard(time.Minute),
		redlock.WithMinHold(10*time.Second), redlock.WithMaxWait(wait), redlock.WithWaitForGuard(true))
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	require.NoError(t, l.Do(t.Context(), "first use", noWork))
	time.Sleep(time.Second)
	return func() {
		_ = l.Do(t.Context(), "job", func(context.Context, *redlock.Lock) error { runs.Add(1); return nil })
	}
}

func TestCallersInLineDoNotRepeatAJobAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sim.NewCluster(1, 1)
		var runs atomic.Int32
		job := scheduledJob(t, c, &runs, 8*time.Second)
		var callers sync.WaitGroup
		for range 4 {
			callers.Go(job)
		}
		time.Sleep(time.Second)
		c.Node(0).Stop()
		c.Node(0).Start((*sim.Store).Flush)
		callers.Wait()
		require.EqualValues(t, 1, runs.Load())
	})
}

func TestAJobRunsOnceIfAQuorumReturnsDuringAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sim.NewCluster(3, 1)
		var runs atomic.Int32
		job := scheduledJob(t, c, &runs, 0)
		c.Node(0).Store((*sim.Store).Flush)
		c.Node(1).SetErrors(sim.Besides)
		var callers sync.WaitGroup
		callers.Go(job)
		time.Sleep(500 * time.Millisecond)
		c.Node(1).SetErrors(sim.NoErrors)
		job()
		callers.Wait()
		require.EqualValues(t, 1, runs.Load())
	})
}
