package bounded_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/base/bounded"
)

func TestAFullMapLosesOneEntryForEachNewKey(t *testing.T) {
	const limit = 3
	var m map[int]string
	for key := range 10 {
		bounded.Put(&m, limit, key, "first")
		bounded.Put(&m, limit, key, "second")

		assert.Len(t, m, min(key+1, limit))
		assert.Equal(t, "second", m[key])
	}
}
