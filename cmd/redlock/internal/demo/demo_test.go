package demo_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/demo"
)

// A demo that cannot fail shows nothing: here it is, with a lock that excludes nobody.
func TestBrokenLockIsFoundOut(t *testing.T) {
	var out strings.Builder
	ok, err := demo.Run(t.Context(), demo.Options{Duration: 2 * time.Second, Out: &out}.Broken())
	require.NoError(t, err)
	assert.False(t, ok)
	assert.Contains(t, out.String(), "THE LOCK WAS HELD TWICE")
	assert.Contains(t, out.String(), "HELD TWICE: ", "the timeline does not show it")
}

func TestOutputFitsOnAScreenAndLooksAsInTheREADME(t *testing.T) {
	var out strings.Builder
	ok, err := demo.Run(t.Context(), demo.Options{Duration: 2 * time.Second, Out: &out})
	require.NoError(t, err)
	assert.True(t, ok)
	for line := range strings.Lines(out.String()) {
		assert.LessOrEqual(t, utf8.RuneCountInString(strings.TrimRight(line, "\n")), 100, line)
	}

	readme, err := os.ReadFile("../../../../README.md")
	require.NoError(t, err)
	sample := regexp.MustCompile("(?s)```text\n(.+?)```").FindSubmatch(readme)
	require.NotNil(t, sample)
	varying := regexp.MustCompile(`[\d.]+s|[^A-Za-z]`) // times, bars and the states of nodes
	for line := range strings.Lines(string(sample[1])) {
		assert.Contains(t, varying.ReplaceAllString(out.String(), ""), varying.ReplaceAllString(line, ""))
	}
}

func TestOnlyAMinorityFails(t *testing.T) {
	for _, nodes := range []int{3, 5, 7} {
		assert.LessOrEqual(t, demo.MostFailed(nodes), (nodes-1)/2)
	}
	assert.Equal(t, 2, demo.MostFailed(5))
}
