// Package rules tests a package whose comment lists numbered rules, such as "3. claim: …". Each
// rule has its scenarios in the file of its name in testdata.
package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Play takes the words of an event, and returns what follows from it.
type Play func(t *testing.T, words []string) string

// Test plays the scenarios of every rule in doc.go. A scenario is a paragraph with lines of the form
// "event => outcome", and gets a Play of its own from begin. A line that begins with # is a comment.
func Test(t *testing.T, begin func() Play) {
	t.Helper()
	doc, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	rules := regexp.MustCompile(`\d\. (\w+):`).FindAllStringSubmatch(string(doc), -1)
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.Len(t, rules, len(files))
	for _, rule := range rules {
		t.Run(rule[1], func(t *testing.T) {
			text, err := os.ReadFile("testdata/" + rule[1] + ".txt")
			require.NoError(t, err)
			play := begin()
			for i, line := range strings.Split(string(text), "\n") {
				if line == "" {
					play = begin()
				} else if !strings.HasPrefix(line, "#") {
					event, want, _ := strings.Cut(line, " => ")
					require.Equal(t, want, play(t, strings.Fields(event)), "line %d: %s", i+1, line)
				}
			}
		})
	}
}
