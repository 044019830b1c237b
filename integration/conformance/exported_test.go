package conformance_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// changed are what redsync exports and we do not, or not in that form.
var changed = map[string][]string{
	"":              {},
	"/redis":        {"type Pool interface { Get(context.Context) (Conn, error) }"}, // ours also leads to a node
	"/redis/redigo": {"func NewPool(Pool) redsyncredis.Pool"},                       // ours imports redis under another name
}

func TestEverythingThatRedsyncExportsIsThere(t *testing.T) {
	for _, path := range []string{"", "/redis", "/redis/redigo"} {
		t.Run("redsync"+path, func(t *testing.T) {
			ours := exported(t, ourPackage+path)
			missing := slices.DeleteFunc(exported(t, theirModule+path), func(line string) bool { return slices.Contains(ours, line) })
			require.Equal(t, changed[path], missing)
		})
	}
}

func exported(t *testing.T, path string) []string {
	t.Helper()
	all, err := declarations(dir(t, path))
	require.NoError(t, err)
	for i, declaration := range all {
		// What a variable begins with is its own affair.
		declaration, _, _ = strings.Cut(declaration, " = ")
		all[i] = strings.Join(strings.Fields(declaration), " ")
	}
	return all
}
