package semaphore_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

func TestAWaiterDoesNotStarveBehindManyFrozenOnes(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		l := harness.NewLocker(t, c)
		harness.Acquired(t, l, "s/1", redlock.WithTTL(10*time.Second))
		ended := make(chan error, 1)
		go func() { ended <- semaphore.Do(t.Context(), l, "s", 1, working(0), redlock.WithMaxWait(40*time.Second)) }()
		time.Sleep(time.Second)

		conn := connect(t, c)
		process, _, _ := strings.Cut(waitersOf(t, c, "s/1..1")[0], " ")
		for i := range 50 { // These waiters have a subscription, but ignore their wake-ups.
			_, err := conn.Do("ZADD", "redlock:queue:s/1..1", i, fmt.Sprintf("%s %d 50", process, 1000+i))
			require.NoError(t, err)
		}
		require.NoError(t, <-ended)
	})
}

// Each process ends with its release, so no recheck makes up for an offer that has reached nobody.
func TestANodeThatRefusesWaitersDelaysNoPermit(t *testing.T) {
	for name, refuse := range map[string]func(*redlocktest.Node){
		"it is full":          func(n *redlocktest.Node) { n.SetError("OOM command not allowed", "SET", "ZADD") },
		"it forbids channels": func(n *redlocktest.Node) { n.SetError("NOPERM no channels", "SUBSCRIBE") },
	} {
		for bad := range 3 {
			t.Run(fmt.Sprint(name, ", node ", bad), func(t *testing.T) {
				synctest.Test(harness.Parallel(t), func(t *testing.T) {
					c := harness.NewCluster(t, 3)
					for i := range c.Len() {
						c.Node(i).SetReplyDelay(time.Millisecond)
					}
					refuse(c.Node(bad))

					var processes sync.WaitGroup
					hold := 8 * time.Second
					for range 4 {
						l, work := harness.NewLocker(t, c), working(hold)
						processes.Go(func() {
							assert.NoError(t, semaphore.Do(t.Context(), l, "s", 1, work))
							assert.NoError(t, l.Close())
						})
						time.Sleep(time.Second)
						hold = 0
					}
					assert.Less(t, harness.Took(processes.Wait), 4*time.Second+100*time.Millisecond)
				})
			})
		}
	}
}

func TestAllWaitersOfAProcessNoticeAnOutage(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		l := harness.NewLocker(t, c, redlock.WithOutageTolerance(time.Second), redlock.WithRetryDelay(time.Second, time.Second))
		harness.Acquired(t, l, "s/1", redlock.WithTTL(time.Hour))
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() { assert.ErrorIs(t, semaphore.Do(t.Context(), l, "s", 1, nil), redlock.ErrNoQuorum) })
		}
		time.Sleep(time.Second / 2)
		c.Node(0).Stop()
		assert.Less(t, harness.Took(all.Wait), 8*time.Second)
	})
}

func TestANestedCallThatDoesNotWaitReportsNoDeadline(t *testing.T) {
	synctest.Test(harness.Parallel(t), func(t *testing.T) {
		l := harness.NewLocker(t, harness.NewCluster(t, 1))
		require.NoError(t, semaphore.Do(t.Context(), l, "s", 1, func(ctx context.Context, _ *redlock.Lock) error {
			err := semaphore.Do(ctx, l, "s", 1, nil, redlock.WithMaxWait(0))
			require.ErrorIs(t, err, redlock.ErrTaken)
			require.NotErrorIs(t, err, context.DeadlineExceeded)
			return nil
		}))
	})
}
