package redlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

const urlWithPassword = "redis://:sesame@host:6379"

func TestTextWithAPasswordIsRefusedAndNotShown(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := plainLocker(t, c, c.Addrs())
		refused := func(err error) {
			t.Helper()
			require.ErrorIs(t, err, redlock.ErrConfig)
			require.NotContains(t, err.Error(), "sesame")
		}

		for _, option := range []redlock.Option{redlock.WithKeyPrefix(urlWithPassword), redlock.WithOwner(urlWithPassword)} {
			_, err := redlock.New(c.Addrs(), option)
			refused(err)
		}
		refused(l.Do(t.Context(), urlWithPassword, noWork))
		refused(l.Do(t.Context(), job, noWork, redlock.WithOwner(urlWithPassword)))
		refused(l.DoAll(t.Context(), []string{job, urlWithPassword}, noWork))
		refused(semaphore.Do(t.Context(), l, urlWithPassword, 2, noWork))
		refused(leader.Run(t.Context(), l, urlWithPassword, noWork))
		_, err := l.DoOnce(t.Context(), urlWithPassword, time.Minute, noWork)
		refused(err)
		require.Zero(t, c.Node(0).Commands())

		require.NoError(t, l.Do(t.Context(), "https://example.com:8443/@ann?page=2", noWork))
	})
}

func TestAPasswordThatAnotherProgramHasStoredIsNotShown(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		c.Node(0).Set("lock:"+job, token.New(urlWithPassword, lease.Unmarked), time.Minute)
		c.Node(0).Set("lock:"+urlWithPassword, token.New("ann", lease.Unmarked), time.Minute)
		l := plainLocker(t, c, c.Addrs(), redlock.WithKeyPrefix("lock:"))

		_, err := l.TryAcquire(t.Context(), job)
		require.Equal(t, "(not shown)", requireQuorumError(t, err).Owner)

		var listed []string
		for s, err := range admin.Of(l).List(t.Context(), "") {
			require.NoError(t, err)
			listed = append(listed, s.Name, s.Owner)
		}
		require.Equal(t, []string{job, "(not shown)"}, listed)
	})
}
