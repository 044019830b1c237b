package harness

import "testing"

// Size returns how many rounds a test plays, or for how long: full, or short under -short and under the race detector.
func Size[T ~int | ~int64](full, short T) T {
	if testing.Short() || Raced {
		return short
	}
	return full
}

// Slow keeps a test that takes seconds out of the quick run. make test-full and make test-race run it.
func Slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("it is too slow for the quick run")
	}
}
