package ration_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/base/ration"
)

func TestTheNextLineCountsThoseThatWereSkipped(t *testing.T) {
	var r ration.Ration
	admitted := map[time.Duration]int{}
	for _, now := range []time.Duration{0, 1, 9, 10, 25, 26} {
		if skipped, ok := r.Take("key", now, now+10); ok {
			admitted[now] = skipped
		}
	}
	assert.Equal(t, map[time.Duration]int{0: 0, 10: 2, 25: 0}, admitted)
}

func TestEachKeyHasALineOfItsOwn(t *testing.T) {
	var r ration.Ration
	assert.Equal(t, []bool{true, true, false, false}, []bool{r.Once("a"), r.Once("b"), r.Once("a"), r.Once("b")})
}
