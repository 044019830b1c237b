//go:build linux

package integration_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// lockTimes are the TTL of a call, and the explicit failover guard of its Locker, if it has one.
type lockTimes struct{ ttl, guard time.Duration }

func (times lockTimes) pause() time.Duration {
	const margin = 4 * time.Second
	return cmp.Or(times.guard, times.ttl+margin) + margin
}

// newLocker returns a Locker with the default TTL, so that long work passes its own to each call.
func (times lockTimes) newLocker(t *testing.T, addr string) *redlock.Locker {
	t.Helper()
	opts := []redlock.Option{redlock.WithKeyPrefix("lock:"), redlock.WithNodeTimeout(2 * time.Second), redlock.WithOutageTolerance(15 * time.Second)}
	opts = append(opts, redlock.WithFailoverDelay(2*time.Second))
	if times.guard > 0 {
		opts = append(opts, redlock.WithFailoverGuard(times.guard))
	}
	locker, err := redlock.New([]string{addr}, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locker.Close() }) // A holder that is cut off cannot release its lock.
	return locker
}

func TestShortAndLongWorkShareAKeyPrefixThroughAFailoverThatLosesTheirLocks(t *testing.T) {
	t.Parallel()
	r := quickRecipe(t)
	r.local = strings.NewReplacer()
	short, long := lockTimes{ttl: redlock.DefaultTTL}, lockTimes{ttl: r.ttl()}
	left, err := r.shell(manual.ShortRecipe.Blocks(t)["sh"][0] + "env")
	require.NoError(t, err)
	require.NotRegexp(t, "_TTL|_GUARD", left, "short work has the defaults")

	// The steps for changing the TTL give each client this guard in between.
	guard, err := time.ParseDuration(manual.GuardWhileTheTTLChanges.Text(t))
	require.NoError(t, err)
	guardedShort, guardedLong := lockTimes{short.ttl, guard}, lockTimes{long.ttl, guard}

	cases := []struct {
		name          string
		holder, rival lockTimes
		twoHolders    bool
	}{
		{name: "order", holder: short, rival: short},
		{name: "index", holder: long, rival: long},
		{name: "a name with both times", holder: long, rival: short, twoHolders: true}, // The manual forbids this.
		{name: "the guard comes or goes beside the short TTL", holder: guardedShort, rival: short},
		{name: "the TTL changes", holder: guardedLong, rival: guardedShort},
		{name: "the guard comes or goes beside the long TTL", holder: guardedLong, rival: long},
	}
	g, err := servers.For(t).Group("locks", 1, 0)
	require.NoError(t, err)
	endFirstPause(t, g.Master)
	replica := g.Replicas[0]
	_, err = replica.Do("REPLICAOF", "NO", "ONE") // It misses all locks, but no client reaches it yet.
	require.NoError(t, err)

	// The holders lose their way to the old master, and so never learn of the failover.
	oldMaster := proxy.Front(t, []string{g.Master.Addr()})[0]
	held := map[string]*redlock.Lock{}
	for _, c := range cases {
		held[c.name], err = c.holder.newLocker(t, oldMaster.Addr()).Acquire(t.Context(), c.name, redlock.WithTTL(c.holder.ttl), redlock.WithAutoRenew(true))
		require.NoError(t, err)
	}
	oldMaster.Refuse()

	failedOver := time.Now()
	var rivals sync.WaitGroup
	defer rivals.Wait()
	for _, c := range cases {
		rival := c.rival.newLocker(t, replica.Addr())
		rivals.Go(func() {
			assert.NoError(t, rival.Do(t.Context(), c.name, func(context.Context, *redlock.Lock) error {
				assert.Equal(t, c.twoHolders, held[c.name].Validity() > 0, "two holders of %s", c.name)
				// The server counts whole milliseconds, and a busy machine can be seconds late.
				earliest := failedOver.Add(c.rival.pause() - time.Millisecond)
				assert.WithinRange(t, time.Now(), earliest, earliest.Add(10*time.Second), c.name)
				return nil
			}, redlock.WithTTL(c.rival.ttl)), c.name)
		})
	}
}

// endFirstPause gives a master the marker of a pause that is long over.
func endFirstPause(t *testing.T, master *servers.Server) {
	t.Helper()
	fields, err := master.Info()
	require.NoError(t, err)
	_, err = master.Do("SET", "redlock:guard:lock:", fmt.Sprint(fields["master_replid"], " 1000"))
	require.NoError(t, err)
}
