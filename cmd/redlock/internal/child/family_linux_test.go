package child

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzTheNameOfAProcessDoesNotChangeItsAncestry(f *testing.F) {
	f.Add("a) S 1 1\n(b")
	f.Fuzz(func(t *testing.T, name string) {
		if p, ok := parseStat(name); ok {
			require.Positive(t, p.id)
		}
		p, ok := parseStat("7 (" + name + ") S 5 6 4 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 99 0\n")
		require.True(t, ok)
		require.Equal(t, process{id: 7, parent: 5, group: 6, start: 99}, p)
	})
}
