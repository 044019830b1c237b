package conformance_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	theirs "github.com/go-redsync/redsync/v4"
	"github.com/stretchr/testify/require"

	ours "github.com/redquorum/go-redlock/adapters/redsync"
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

// Even an unexported field would break literals, conversions and comparisons.
func TestTheErrorsHaveExactlyTheFieldsOfRedsyncs(t *testing.T) {
	for our, their := range map[reflect.Type]reflect.Type{
		reflect.TypeFor[ours.ErrTaken]():     reflect.TypeFor[theirs.ErrTaken](),
		reflect.TypeFor[ours.ErrNodeTaken](): reflect.TypeFor[theirs.ErrNodeTaken](),
		reflect.TypeFor[ours.RedisError]():   reflect.TypeFor[theirs.RedisError](),
	} {
		require.True(t, our.ConvertibleTo(their), our.Name())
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
