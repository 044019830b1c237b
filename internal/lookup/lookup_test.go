package lookup_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/lookup"
	"github.com/redquorum/go-redlock/internal/testkit/nameserver"
	"github.com/redquorum/go-redlock/redlock"
)

func TestALockerDoesNotWaitForALookupThatHangs(t *testing.T) {
	nameserver.Stuck(t)
	for _, format := range []string{"%s", "redis+cluster://%s", "redis+sentinel://%s/main"} {
		addr, reached := nameserver.Listen(t)
		l, err := redlock.New([]string{fmt.Sprintf(format, addr)})
		require.NoError(t, err)
		_, err = l.Acquire(reached, "job")
		require.NoError(t, l.Close())
		require.ErrorIs(t, err, context.Canceled, format)
	}
}

func TestTheWatchOnANameDoesNotWaitForALookupThatHangs(t *testing.T) {
	nameserver.Stuck(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	ips, err := lookup.NetIP(ctx, "ip", nameserver.Host)
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1", ips[0].Unmap().String())
}

func TestDialsShareTheirRetriesAndTakeASlowAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 2200 * time.Millisecond
		began := time.Now()
		var resolvers sync.Map
		var dials sync.WaitGroup
		for range 100 {
			dials.Go(func() {
				_, _ = lookup.DialWith(t.Context(), func(ctx context.Context, d *net.Dialer) (net.Conn, error) {
					resolvers.Store(d.Resolver, true)
					select {
					case <-time.After(slow):
						return new(net.TCPConn), nil
					case <-ctx.Done():
						return nil, ctx.Err()
					}
				})
			})
		}
		dials.Wait()
		require.Equal(t, slow, time.Since(began))
		lookups := 0
		for range resolvers.Range {
			lookups++
		}
		require.Equal(t, 5, lookups)
	})
}
