package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheTestThatFailedIsRead(t *testing.T) {
	for out, want := range map[string]string{
		"--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/b (0.00s)\nFAIL":                        "TestA",
		"panic: test timed out after 3m0s\n\trunning tests:\n\t\tTestB/c (3m0s)\n\ngoroutine": "TestB (test timed out after 3m0s)",
		"panic: deadlock [recovered, repanicked]\n\ngoroutine 7":                              "deadlock [recovered, repanicked]",
		"exit status 2": "something",
	} {
		assert.Equal(t, want, culprit(out))
	}
}

func TestTheNextHuntBeginsWithTheTestThatCaughtTheMutant(t *testing.T) {
	path := filepath.Join(t.TempDir(), "mutants.md")
	require.Empty(t, readTable(path))
	require.NoError(t, writeTable(path, []row{
		{mutant{name: "a", text: "A bug | or two.\n"}, "./pool: TestA"},
		{mutant{name: "b", text: "A bug.\n"}, "NOTHING: A bug."},
	}))
	require.Equal(t, map[string]catcher{"a": {"./pool", "TestA"}}, readTable(path))
}

// A hunt checks all of its mutants before it tries one, so CI demands this of the others too.
func TestEveryMutantOfTheSafetyArgumentStillApplies(t *testing.T) {
	tree, err := filepath.Abs("../../..")
	require.NoError(t, err)
	all, err := mutants(tree)
	require.NoError(t, err)
	argument, err := os.ReadFile(filepath.Join(tree, "docs", "internals", "safety-argument.md"))
	require.NoError(t, err)
	cited := slices.DeleteFunc(all, func(m mutant) bool { return !strings.Contains(string(argument), "/"+m.name+".patch") })
	require.NotEmpty(t, cited)

	patched := regexp.MustCompile(`(?m)^\+\+\+ b/(\S+)`)
	for _, m := range cited {
		for _, file := range patched.FindAllStringSubmatch(m.text, -1) {
			assert.FileExists(t, filepath.Join(tree, file[1])) // The test cache does not see what git reads.
		}
		assert.NoError(t, m.check(t.Context(), tree))
	}
}
