package redlock_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
)

func TestAHolderThatOutlastsTheGuardIsReportedOnce(t *testing.T) {
	const (
		short  = "FAILOVER_GUARD=10s TTL=10s"
		long   = "FAILOVER_GUARD=90s TTL=90s"
		byDNS  = " FAILOVER_DELAY=20s"
		moving = " KEY_PREFIX=new: PREVIOUS_KEY_PREFIX= PREVIOUS_NODES=ADDRESS"
	)
	for name, test := range map[string]struct {
		holder, rival string
		window        time.Duration
		reports       int
	}{
		"a longer TTL":                {"FAILOVER_GUARD=20s TTL=20s", short, 0, 1},
		"a short restart guard":       {"TTL=30s", "RESTART_GUARD=10s", 0, 1},
		"a longer delay":              {short + byDNS, short, 0, 1},
		"a job with a longer TTL":     {long, short, 50 * time.Second, 1},
		"the same settings":           {long + byDNS, long + byDNS, 0, 0},
		"only a longer guard":         {"FAILOVER_GUARD=90s TTL=10s", short, 0, 0},
		"a TTL that the guard covers": {long, "FAILOVER_GUARD=90s TTL=10s", 0, 0},
		"a longer node timeout":       {short + " NODE_TIMEOUT=3s", short, 0, 0},
		"a new failover guard":        {short, "RESTART_GUARD=10s", 0, 0},
		"a long window":               {short, short, time.Hour, 0},
		"a short window":              {long, long, 20 * time.Second, 0},
		"a moving holder":             {short + byDNS + moving, short, 0, 0},
		"a moving rival":              {long, short + moving + " PREVIOUS_FAILOVER_GUARD=90s", 0, 0},
		"no guard":                    {long, "FAILOVER_GUARD=0", 0, 0},
		"a longer TTL by default":     {"TTL=30s", "", 0, 1},
		"the same TTL by default":     {"TTL=30s", "TTL=30s", 0, 0},
		"a long window by default":    {"", "", time.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1)
				var log strings.Builder
				client := func(variables string, handler slog.Handler) *redlock.Locker {
					export(t, strings.Fields(strings.ReplaceAll("NODES=ADDRESS WAIT_FOR_GUARD=true "+variables, "ADDRESS", c.Addrs()[0]))...)
					return lockerFromEnv(t, redlock.WithDialer(c.Dial), redlock.WithLogger(slog.New(handler)))
				}
				holder, rival := client(test.holder, slog.DiscardHandler), client(test.rival, slog.NewTextHandler(&log, nil))
				runs := func(l *redlock.Locker, work func()) (ran bool) {
					fn := func(context.Context, *redlock.Lock) error { work(); return nil }
					if test.window == 0 {
						return l.Do(t.Context(), job, fn, redlock.WithMaxWait(time.Second)) == nil
					}
					wait := map[*redlock.Locker]time.Duration{holder: 10 * time.Second, rival: 5 * time.Second}[l] // as during a deployment
					ran, err := l.DoOnce(t.Context(), job, test.window, fn, redlock.WithLongWindow(true), redlock.WithMaxWait(wait))
					require.NoError(t, err)
					return ran
				}
				require.True(t, runs(holder, func() {
					runs(rival, t.Fail)
					runs(rival, t.Fail)
				}))
				require.NoError(t, rival.Close())
				assert.Equal(t, test.reports, strings.Count(log.String(), `ERROR msg="a holder's key outlasts`), log.String())
			})
		})
	}
}
