package integration_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
	"github.com/redquorum/go-redlock/redlock"
)

func TestOneOfFiveTriesInFiveZonesWins(t *testing.T) {
	c := nodes.Start(t, 5)
	var lockers []*redlock.Locker
	var networks []proxy.Fleet
	for zone := range c.Len() {
		network := reachingFirst(t, c, zone)
		l, err := redlock.New(network.Addrs(), redlock.WithoutGuard(), redlock.WithNodeTimeout(5*time.Second), redlock.WithTTL(time.Minute))
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		lockers = append(lockers, l)
		networks = append(networks, network)
	}
	for down := range 3 {
		for round := range 4 {
			var winners atomic.Int32
			var tries sync.WaitGroup
			for _, l := range lockers {
				tries.Go(func() {
					if _, err := l.TryAcquire(t.Context(), fmt.Sprint(down, round)); err != nil {
						assert.ErrorIs(t, err, redlock.ErrTaken)
					} else {
						winners.Add(1)
					}
				})
			}
			tries.Wait()
			require.EqualValues(t, 1, winners.Load(), "with %d nodes down", down)
		}
		for _, network := range networks {
			network[down].Refuse()
		}
	}
}

// reachingFirst returns the network of a client that is next to one node, and far from the others.
func reachingFirst(t *testing.T, c *nodes.Cluster, near int) proxy.Fleet {
	t.Helper()
	network := proxy.Front(t, c.Addrs())
	for node, p := range network {
		if node != near {
			p.Latency(30*time.Millisecond, 0)
		}
	}
	return network
}
