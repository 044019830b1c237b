//go:build !race

package harness

// Raced is true under the race detector, which makes everything many times slower.
const Raced = false
