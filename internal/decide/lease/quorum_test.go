package lease

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The dumb version tries every pair of majorities of two lists, of which the shorter is a part of the longer.
func TestListsConflictIfTheyHaveMajoritiesWithoutACommonNode(t *testing.T) {
	for ours := 1; ours < MaxNodes; ours++ {
		for theirs := 1; theirs < MaxNodes; theirs++ {
			apart := false
			for a := range First(ours) + 1 {
				apart = apart || a.MostOf(First(ours)) && (^a).MostOf(First(theirs))
			}
			require.Equal(t, apart, Lists{Current: First(ours)}.Conflicts(Mark(theirs)), "%d and %d nodes", ours, theirs)
		}
	}
	moving := Lists{Current: First(5), Previous: First(3)}
	for mark, want := range map[Mark]bool{Unmarked: false, 1: true, 3: false, 5: false, 7: true, 12: false, Mover: false} {
		require.Equal(t, want, moving.Conflicts(mark), "mark %d", mark)
	}
}
