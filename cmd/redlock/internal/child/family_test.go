//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package child

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSIGKILLIsRepeatedForALimitedTimeUnlessAProcessResists(t *testing.T) {
	startedAt := func(start int) map[int]process { return map[int]process{7: {id: 7, start: start}} }
	p := pursuit{doomed: startedAt(0)}
	assert.True(t, p.goesOn(nil), "a list can miss the process")
	assert.True(t, p.goesOn(startedAt(1)))
	assert.False(t, p.goesOn(startedAt(1)))

	p = pursuit{forbidden: true}
	assert.False(t, p.goesOn(startedAt(1)))

	p = pursuit{}
	for period := 1; period <= 10; period++ {
		assert.Equal(t, period < 10, p.goesOn(startedAt(period)))
	}
}
