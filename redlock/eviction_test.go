package redlock_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

func TestEvictionIsLoggedOnceAndNamedIfItCanHaveBegunAPause(t *testing.T) {
	const off = "maxmemory:0\r\nmaxmemory_policy:noeviction"
	for _, test := range []struct {
		shown    string // It is as long as what it replaces.
		warnings int
		named    bool
	}{
		{off, 0, false},
		{"maxmemory:0\r\nmaxmemory_policy:allkeys-lr", 0, false},
		{"maxmemory:9\r\nmaxmemory_policy:volatile-l", 1, false}, // The guard's marker has no TTL.
		{"maxmemory:9\r\nmaxmemory_policy:allkeys-lr", 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			c := newCluster(t, 1)
			tap := harness.NewWiretap(c)
			tap.OnReply(func(_ string, reply []byte) []byte { return bytes.Replace(reply, []byte(off), []byte(test.shown), 1) })
			l := guardedLocker(t, c, redlock.WithDialer(tap.Dial), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
			require.NoError(t, canLock(t.Context(), l, time.Minute))
			c.Node(0).DropConnections()
			time.Sleep(2 * time.Second)

			require.True(t, c.Node(0).Delete("redlock:guard:"))
			_, err := l.TryAcquire(t.Context(), job)
			require.ErrorAs(t, err, new(*pool.PausedError))
			assert.Equal(t, test.named, strings.Contains(err.Error(), "evicted"), err)
			require.NoError(t, l.Close())
			assert.Equal(t, test.warnings, strings.Count(log.String(), "may evict"), log.String())
		})
	}
}
