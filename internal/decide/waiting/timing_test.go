package waiting_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/waiting"
)

func TestRoundsAddUpTheBackoffWithoutOverflow(t *testing.T) {
	for attempts, want := range map[int]time.Duration{0: 0, 1: 0, 2: time.Second, 4: 7 * time.Second, 104: 507 * time.Second} {
		assert.Equal(t, want, waiting.Rounds(attempts, time.Second), "%d attempts", attempts)
	}
	assert.Greater(t, waiting.Rounds(math.MaxInt, math.MaxInt64), 99*365*24*time.Hour)
}
