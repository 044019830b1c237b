package scripts_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/slots"
)

func slottedCounter(key string) string {
	return scripts.Acquire([]string{key}, "token", time.Second, scripts.Fencing{Least: 1}).AppendArgs(nil, true)[2].(string)
}

func TestSideKeysKeepTheirNamesWhereTheyCan(t *testing.T) {
	require.Equal(t, "redlock:fence:{a}b", slottedCounter("{a}b"))
	require.Equal(t, "redlock:fence:3560{3560}", slottedCounter("3560"))
}

func FuzzSideKeysShareTheSlotOfTheirLock(f *testing.F) {
	for _, key := range []string{"job", "a:b", "{", "}", "{}", "a{}b}", "}{", "{{a}}"} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		require.Equal(t, slots.Of(key), slots.Of(slottedCounter(key)))
	})
}
