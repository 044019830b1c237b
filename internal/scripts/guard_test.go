package scripts_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

func FuzzParsePaused(f *testing.F) {
	for _, text := range []string{"PAUSED 100", "ERR PAUSED 1", "PAUSED -1", "PAUSED 9223372036854775807", "12"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		left, paused := scripts.ParsePaused(text)
		require.Equal(t, paused, left > 0)
		require.True(t, !paused || strings.Contains(text, "PAUSED "))
	})
}
