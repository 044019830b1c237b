//go:build race

package sim_test

// The race detector makes everything many times slower.
const (
	fewHistories = 600
	fewWorlds    = 320
	fewFleets    = 4
	fewContests  = 80
)
