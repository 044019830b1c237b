package harness

import "testing"

// Size returns how many rounds a test plays, or for how long: full, or short under -short and under the race detector.
func Size[T ~int | ~int64](full, short T) T {
	if testing.Short() || Raced {
		return short
	}
	return full
}
