package scripts_test

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// Redis 7.2.0 to 7.2.4 pass the Lua number 100000000 to a command as 1e+8, and then refuse it as an
// integer. Other servers do not show the fault, so the test reads the sources.
func TestScriptsPassIntegersAsStrings(t *testing.T) {
	var (
		integer = regexp.MustCompile(`(?:'P?X'|'EX'|'(?:P?EXPIRE(?:AT)?|(?:IN|DE)CRBY|P?SETEX)', [^,]+|'LIMIT', 0), ([\w.]+[(\[]?)`)
		safe    = regexp.MustCompile(`^(ARGV\[|decimal\(|string\.format\(|\d{1,8})$`)
		// These variables hold an argument or a piece of a string, unconverted.
		strings = map[string][]string{"release": {"rest"}, "renew": {"ttl"}, "guard_resume_renew": {"ttl"}, "permits": {"needs"}}
	)
	found := 0
	for _, script := range scripts.All() {
		for _, match := range integer.FindAllStringSubmatch(script.Source, -1) {
			found++
			assert.True(t, safe.MatchString(match[1]) || slices.Contains(strings[script.Name], match[1]), "%s: %s", script.Name, match[0])
		}
	}
	require.Greater(t, found, scripts.Count)
}
