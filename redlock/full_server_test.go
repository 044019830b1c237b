package redlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

func TestAHolderKeepsItsLockOnAFullServerThatLoadsNoScripts(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		k := acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithAutoRenew(true))
		c.Node(0).SetError("OOM command not allowed when used memory > 'maxmemory'.", "SCRIPT")
		c.Node(0).DropConnections()

		rival := plainLocker(t, c, c.Addrs())
		_, err := rival.Acquire(t.Context(), job, redlock.WithMaxWait(time.Minute))
		require.ErrorIs(t, err, redlock.ErrTaken)
		require.NoError(t, k.Err())
		released(t, k)

		// With room again, calls no longer carry their scripts.
		c.Node(0).SetError("")
		c.Node(0).DropConnections()
		require.NoError(t, rival.Do(t.Context(), job, noWork))
		before := c.Node(0).CountOf("EVAL")
		require.NoError(t, rival.Do(t.Context(), job, noWork))
		require.Equal(t, before, c.Node(0).CountOf("EVAL"))
	})
}
