package pool_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

func TestEveryPartOfAnAddressHasALimitAndAShortRefusal(t *testing.T) {
	letters := func(n int) string { return strings.Repeat("a", n) }
	hosts := func(separator string) func(int) string {
		return func(n int) string {
			all := make([]string, n)
			for i := range all {
				all[i] = fmt.Sprintf("host%d:1", i)
			}
			return strings.Join(all, separator)
		}
	}
	for _, test := range []struct {
		form  string
		part  func(n int) string
		limit int
	}{
		{"%s:1", letters, 1024},
		{"redis://%s", letters, 1024},
		{"redis://%s:pw@a", letters, 1024},
		{"redis://:%s@a", letters, 1<<20 - len("redis://:@a")},
		{"unix:///%s", letters, 1023},
		{"redis+sentinel://a,%s/m", letters, 1024},
		{"redis+sentinel://a/%s", letters, 1024},
		{"redis+sentinel://a/m?sentinel_password=pw&sentinel_username=%s", letters, 1024},
		{"redis+sentinel://%s/m", hosts(","), 256},
		{"redis+cluster://a,%s", letters, 1024},
		{"redis+cluster://%s", hosts(","), 1000},
		{"redis://%s", hosts("&addr="), 1000},
		{"%s", hosts(","), 256},
	} {
		address := func(n int) string { return strings.Replace(fmt.Sprintf(test.form, test.part(n)), "&addr", "?addr", 1) }
		_, err := pool.SplitAddresses(address(test.limit))
		require.NoError(t, err, test.form)
		_, err = pool.SplitAddresses(address(test.limit + 1))
		require.Error(t, err, test.form)
		assert.Less(t, len(err.Error()), 200, test.form)
		_, err = pool.ParseAddress(address(test.limit + 1))
		require.Error(t, err, test.form)
	}
}
