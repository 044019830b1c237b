package sim_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	missedAim = regexp.MustCompile(`^(overtaken|idle):`)
	firm      = regexp.MustCompile(`^(too many holders|cost):|fails on healthy nodes`)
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
// The queue is only a hint, so the bounds on turns and idle time are aims, which one history in fifty
// may miss. A history that is played alone must meet them.
//
// It is replayed like [TestFencing]. With -trace prize, a failed history also shows the scripts.
func TestWaitersTakeTurns(t *testing.T) {
	s := newSearch(t, 600, countingMissedAims(playContest))
	s.require(t, s.run(t))
	require.LessOrEqual(t, s.counts["missed an aim"], 4+s.counts["histories"]/50, "to see one, play single histories")
	if isBroad() {
		for _, what := range []string{"won lock", "won shared lock", "won semaphore", "won from afar", "gave up", "stopped", "crashed", "expired"} {
			require.Positive(t, s.counts[what], what)
		}
	}
}

// countingMissedAims makes a missed aim a count instead of a violation, unless the history is played alone.
func countingMissedAims(play func(seed uint64) *record) func(seed uint64) *record {
	return func(seed uint64) *record {
		r := play(seed)
		if *histories != 1 && missedAim.MatchString(r.violation) {
			r.only(firm).counts["missed an aim"]++
		}
		return r
	}
}
