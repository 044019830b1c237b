package slots

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzParseHolders(f *testing.F) {
	f.Add("a :1@2 myself,master - 0 0 1 connected 0-9 [3->-b]\n")
	f.Fuzz(func(t *testing.T, text string) {
		self, holders := ParseHolders(text)
		for _, id := range append(holders, self) {
			require.Contains(t, text, id)
		}
	})
}
