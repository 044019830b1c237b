package sim_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWaitersTakeTurns plays contention for a lock, for a shared lock and for a semaphore. Processes
// are near or distant, have one caller or many, and stop or crash; some callers give up. One referee
// judges all three kinds, by the bounds in referee_test.go:
//
//   - There are never more holders than allowed.
//   - Until a process halts, no caller overtakes a waiter more than twice.
//   - No lock or permit stays free beside a live waiter for more than a few round trips. Each waiter
//     that has stopped or given up adds a claim, and a wake-up that was never sent adds a backoff.
//   - The scripts for a call do not grow with the number of processes.
//
// It is replayed like [TestFencing]. With -trace prize, a failed history also shows the scripts.
func TestWaitersTakeTurns(t *testing.T) {
	s := newSearch(t, fewContests, playContest)
	s.require(t, s.run(t))
	if *histories == 0 {
		for _, what := range []string{"won lock", "won shared lock", "won semaphore", "won from afar", "gave up", "stopped", "crashed", "expired"} {
			require.Positive(t, s.counts[what], what)
		}
	}
}
