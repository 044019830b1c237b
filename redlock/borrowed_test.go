package redlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/borrowed"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

func TestALockOutlivesTheStringsOfItsCaller(t *testing.T) {
	for _, prefix := range []string{"", "lock:"} {
		t.Run("prefix "+prefix, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				var request borrowed.Strings
				c := newCluster(t, 1)
				l, err := redlock.New([]string{request.Of(c.Node(0).Addr())}, redlock.WithDialer(c.Dial),
					redlock.WithKeyPrefix(request.Of(prefix)), redlock.WithOwner(request.Of("web1")))
				require.NoError(t, err)
				defer l.Close()
				request.Reuse()

				first, err := l.AcquireAll(t.Context(), []string{request.Of("a"), request.Of("b")})
				require.NoError(t, err)
				_, taken := l.TryAcquire(t.Context(), request.Of("a"))
				request.Reuse()
				assert.Equal(t, []string{"a", "b"}, first.Names())
				assert.Equal(t, "web1", first.Owner())
				assert.Equal(t, []string{"a"}, requireQuorumError(t, taken).Held)
				assert.ElementsMatch(t, []string{prefix + "a", prefix + "b"}, c.Node(0).Keys())

				second, err := l.Resume(t.Context(), []string{request.Of("a"), request.Of("b")}, request.Of(first.Token()))
				require.NoError(t, err)
				request.Reuse()
				renewed(t, second)
				released(t, second)
				assert.Empty(t, c.Node(0).Keys())
			})
		})
	}
}

func TestASemaphoreOutlivesTheNameOfItsFirstCaller(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var request borrowed.Strings
		l := newLocker(t, newCluster(t, 1))
		_, err := semaphore.TryAcquire(t.Context(), l, request.Of("exports"), 1)
		require.NoError(t, err)
		request.Reuse()

		_, err = semaphore.TryAcquire(t.Context(), l, "exports", 1)
		require.ErrorIs(t, err, redlock.ErrTaken)
	})
}

func TestTheResultsOfAnAdminOutliveTheStringsOfItsCaller(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var request borrowed.Strings
		l := newLocker(t, newCluster(t, 1))
		a := admin.Of(l)
		status, err := a.Inspect(t.Context(), request.Of(job))
		require.NoError(t, err)
		notices, err := a.Watch(t.Context(), request.Of(job))
		require.NoError(t, err)
		list := a.List(t.Context(), request.Of(job))
		request.Reuse()

		acquired(t, l, job)
		var listed []string
		for s, err := range list {
			require.NoError(t, err)
			listed = append(listed, s.Name)
		}
		require.Equal(t, []string{job}, listed)
		require.Equal(t, job, status.Name)
		select {
		case notice := <-notices:
			assert.Equal(t, job, notice.Name)
		case <-time.After(time.Minute):
			t.Error("the watch has missed the lock")
		}
	})
}
