package redsync_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/internal/testkit/borrowed"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAMutexOutlivesTheStringsOfItsCaller(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *redlocktest.Cluster) {
		var request borrowed.Strings
		rs := newRedsync(t, c)
		holder := rs.NewMutex(request.Of(job), redsync.WithGenValueFunc(func() (string, error) { return request.Of("value"), nil }))
		successor := rs.NewMutex(request.Of(job), redsync.WithValue(request.Of("value")))
		request.Reuse()
		require.NoError(t, holder.Lock())
		request.Reuse()
		require.Equal(t, []string{job}, c.Node(0).Keys())

		_, err := holder.Extend()
		require.NoError(t, err)
		_, err = successor.Unlock()
		require.NoError(t, err)
		require.Empty(t, c.Node(0).Keys())
	})
}
