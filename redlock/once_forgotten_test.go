package redlock_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file is about calls of DoOnce that cannot tell whether the job has run. They have no options.

func forgetOn(t *testing.T, c *redlocktest.Cluster, nodes int) {
	t.Helper()
	each(c, upTo(nodes), func(n *redlocktest.Node) { require.NoError(t, n.RestartEmpty()) })
}

// notice lets another client find the restarted nodes, which begins their pause.
func notice(t *testing.T, c *redlocktest.Cluster) {
	t.Helper()
	harness.Warm(t, plainLocker(t, c, c.Addrs()))
}

// runAndExit runs the job in a process that does not stay to restore its keys.
func (j *cronJob) runAndExit(t *testing.T, c *redlocktest.Cluster) {
	t.Helper()
	l := plainLocker(t, c, c.Addrs())
	j.requireRuns(t, l, true)
	require.NoError(t, l.Close())
}

func requireForgotten(t *testing.T, ran bool, err error) {
	t.Helper()
	require.False(t, ran)
	requireOutcome(t, err, redlock.ErrNoQuorum)
	requireShape(t, err)
	require.ErrorContains(t, err, "may have forgotten a run")
}

func TestARunThatARestartHasForgottenIsNotRepeated(t *testing.T) {
	for nodes, restarts := range map[int]int{1: 1, 3: 2, 5: 3} {
		// The second caller comes in the pause, after it, and at the end of the window.
		for _, after := range []time.Duration{time.Second, window / 2, window - time.Millisecond} {
			synctest.Test(t, func(t *testing.T) {
				c, j := newCluster(t, nodes), new(cronJob)
				first := plainLocker(t, c, c.Addrs())
				j.runAndExit(t, c)
				harness.Warm(t, first)
				forgetOn(t, c, restarts)
				time.Sleep(after)

				for _, l := range []*redlock.Locker{plainLocker(t, c, c.Addrs()), first} {
					ran, err := j.once(t, l)
					requireForgotten(t, ran, err)
					if after > window/2 {
						break // The call has taken time, so the next one would be outside the window.
					}
				}

				time.Sleep(window + windowWait)
				j.requireRuns(t, first, true)
			})
		}
	}
}

// The old node has missed the run, and forms a quorum with a young one before the other has connected.
func TestAJobWaitsToHearWhetherASecondNodeHasRestarted(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		forgetOn(t, c, 2)
		notice(t, c)
		time.Sleep(window / 2)
		c.Node(1).SetDelay(50 * time.Millisecond)

		ran, err := new(cronJob).once(t, plainLocker(t, c, c.Addrs()))
		requireForgotten(t, ran, err)
	})
}

// The job runs while the first node pauses. That node is older than the window when the late caller comes.
func TestARollingRestartRepeatsNoRun(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 3), new(cronJob)
		forgetOn(t, c, 1)
		time.Sleep(10 * time.Second)
		j.runAndExit(t, c)

		time.Sleep(window / 2)
		require.NoError(t, c.Node(1).RestartEmpty())
		notice(t, c)
		time.Sleep(window/2 - time.Second)
		ran, err := j.once(t, plainLocker(t, c, c.Addrs()))
		requireForgotten(t, ran, err)
	})
}

// The callers split the votes, so the winner meets the key of a loser.
func TestOneRestartOfThreeCostsACrowdNoRun(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 3), new(cronJob)
		forgetOn(t, c, 1)
		notice(t, c)
		time.Sleep(window / 2)
		c.Node(2).Set(job, token.New("loser", 3), window+windowWait)
		j.requireRuns(t, plainLocker(t, c, c.Addrs()), true)
	})
}

func TestANodeThatHangsBesideAYoungOneCostsNoRun(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		forgetOn(t, c, 1)
		notice(t, c)
		time.Sleep(window / 2)
		c.Node(1).Hang()

		ran, err := new(cronJob).once(t, plainLocker(t, c, c.Addrs()), redlock.WithMaxWait(redlock.DefaultNodeTimeout))
		require.NoError(t, err)
		require.True(t, ran)
	})
}

// The restarted node begins its pause only now, so the callers must settle their tie on the other two.
func TestACrowdThatIsTheFirstToSeeARestartRunsItsJob(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 3), new(cronJob)
		forgetOn(t, c, 1)
		time.Sleep(window / 2)

		var callers sync.WaitGroup
		for range 8 {
			l := plainLocker(t, c, c.Addrs())
			callers.Go(func() {
				_, err := j.once(t, l)
				assert.NoError(t, err)
			})
		}
		callers.Wait()
		require.EqualValues(t, 1, j.runs.Load())
	})
}

func TestAJobWaitsOutThePauseOfAYoungNodeIfAnotherHangs(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		forgetOn(t, c, 1)
		time.Sleep(window / 2)
		c.Node(1).Hang()
		new(cronJob).requireRuns(t, plainLocker(t, c, c.Addrs()), true)
	})
}

func TestOneRestartOfThreeCostsNoRun(t *testing.T) {
	for _, after := range []time.Duration{time.Second, window / 2} {
		synctest.Test(t, func(t *testing.T) {
			c, j := newCluster(t, 3), new(cronJob)
			forgetOn(t, c, 1)
			time.Sleep(after)
			j.requireRuns(t, plainLocker(t, c, c.Addrs()), true)
			require.Zero(t, took(func() { j.requireRuns(t, plainLocker(t, c, c.Addrs()), false) }))
		})
	}
}

func TestAJobRunsAfterARestartIfItAcceptsARepeatOrHasNoGuard(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), new(cronJob)
		forgetOn(t, c, 1)
		j.requireRuns(t, coldLocker(t, c), true)

		forgetOn(t, c, 1)
		ran, err := j.once(t, plainLocker(t, c, c.Addrs()), redlock.WithLongWindow(true))
		require.NoError(t, err)
		require.True(t, ran)
	})
}

func TestAJobIsSkippedForARunWhoseKeyHasOutlastedARestart(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c, j := newCluster(t, 1), &cronJob{takes: window}
		var runner sync.WaitGroup
		runner.Go(func() { j.requireRuns(t, plainLocker(t, c, c.Addrs()), true) })
		time.Sleep(time.Second)
		forgetOn(t, c, 1)
		time.Sleep(2 * time.Second) // The runner restores its key.

		j.requireRuns(t, plainLocker(t, c, c.Addrs()), false)
		runner.Wait()
	})
}

// After the pause, one of these callers wins, and gives the lock back. The others must not take that for a run.
func TestNoCallerSkipsForAWinThatIsGivenBack(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		forgetOn(t, c, 1)
		require.NoError(t, plainLocker(t, c, c.Addrs()).Do(t.Context(), "outlasts the pause", noWork))
		c.Node(0).SetReplyDelay(10 * time.Millisecond)

		var callers sync.WaitGroup
		for i := range 20 {
			l := plainLocker(t, c, c.Addrs())
			callers.Go(func() {
				ran, err := l.DoOnce(t.Context(), job, window, noWork)
				assert.False(t, ran)
				assert.ErrorContains(t, err, "may have forgotten a run", "caller %d", i)
			})
			time.Sleep(time.Millisecond)
		}
		callers.Wait()
	})
}

func TestOnlyALockOfOursCountsAsARun(t *testing.T) {
	for name, value := range map[string]string{
		"a cached result":       `{"rows":1200}`,
		"a redsync mutex":       "c2VjcmV0c2VjcmV0c2VjcmV0==",
		"the shape of a token":  "Zk3v9QpLm2Xc7RtY8uWb1A.secret",
		"that with some mark":   "Zk3v9QpLm2Xc7RtY8uWb1e.secret",
		"more than a token has": strings.Repeat("secret", 100),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				c.Node(0).Set(job, value, windowWait/2) // A call that retried would get the lock.

				ran, err := plainLocker(t, c, c.Addrs()).DoOnce(t.Context(), job, window, noWork)
				require.False(t, ran)
				requireOutcome(t, err, redlock.ErrNoQuorum)
				require.ErrorContains(t, err, "other data")
				require.NotContains(t, err.Error(), "secret")
			})
		})
	}
}
