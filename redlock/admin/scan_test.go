package admin_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

func TestAPageThatIsTooLargeFailsTheListingButNoLock(t *testing.T) {
	s, err := servers.For(t).Server()
	require.NoError(t, err)
	_, err = s.Do("SET", strings.Repeat("x", 2<<20), 1)
	require.NoError(t, err)
	l, err := redlock.New([]string{s.Addr()}, redlock.WithoutGuard(), redlock.WithTTL(10*time.Minute), redlock.WithNodeTimeout(3*time.Second))
	require.NoError(t, err)
	defer l.Close()
	lock, err := l.TryAcquire(t.Context(), job)
	require.NoError(t, err)
	for _, failed := range admin.Of(l).List(t.Context(), "") {
		err = failed
	}
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	require.NoError(t, lock.Release(t.Context()))
}
