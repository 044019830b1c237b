package redlock_test

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// countTurns lets the lockers compete for the time of so many holds, and returns the turns of each.
func countTurns(t *testing.T, holds int, hold time.Duration, lockers ...*redlock.Locker) []int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(holds)*hold)
	defer cancel()
	turns := make([]int, len(lockers))
	var wg sync.WaitGroup
	for i, l := range lockers {
		wg.Go(func() {
			takeTurns(ctx, t, l, func() {
				turns[i]++
				time.Sleep(hold)
			})
		})
	}
	wg.Wait()
	t.Log(turns)
	return turns
}

// slowWriter is a connection whose commands arrive late.
type slowWriter struct{ net.Conn }

func (c slowWriter) Write(p []byte) (int, error) {
	time.Sleep(150 * roundTrip)
	return c.Conn.Write(p)
}

func TestADistantClientTakesTurnsWithNearOnes(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		distant(c)
		far := coldLocker(t, c, redlock.WithNodeTimeout(time.Second),
			redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := c.Dial(ctx, network, addr)
				return slowWriter{conn}, err
			}))
		lockers := []*redlock.Locker{far, newLocker(t, c), newLocker(t, c), newLocker(t, c)}
		countTurns(t, 60, 50*roundTrip, lockers...) // Everybody connects and subscribes.
		turns := countTurns(t, 300, 50*roundTrip, lockers...)
		require.GreaterOrEqual(t, turns[0], slices.Max(turns)/3)
	})
}

func TestAClientCutOffFromANodeNeitherStarvesNorStarvesOthers(t *testing.T) {
	for _, hold := range []time.Duration{2 * roundTrip, 200 * roundTrip} {
		for _, healthy := range []int{1, 3} {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				distant(c)
				var lockers []*redlock.Locker
				for range healthy {
					lockers = append(lockers, newLocker(t, c))
				}
				cutOff := newLocker(t, c, redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
					if addr == c.Node(0).Addr() {
						return nil, errTest
					}
					return c.Dial(ctx, network, addr)
				}))
				holds := max(60, int(2*time.Second/hold))
				require.Greater(t, slices.Min(countTurns(t, holds, hold, append(lockers, cutOff)...)), 2)
			})
		}
	}
}

func TestAWaiterFindsAnExpiredLockAfterThoseAheadGaveUp(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const ttl = 3 * time.Second
		c := newCluster(t, 1)
		acquired(t, newLocker(t, c), job, redlock.WithTTL(ttl))
		expiry := time.Now().Add(ttl)
		for range 30 {
			wait(t.Context(), coldLocker(t, c), redlock.WithMaxWait(2*time.Second))
		}
		time.Sleep(time.Second)
		requireGrant(t, wait(t.Context(), newLocker(t, c), slowPoll), expiry, time.Second/2)
	})
}

// A process that only waits must verify the server before its attempt, while its busy rival has a proof.
func TestAQuietWaiterKeepsItsTurnWhileItVerifiesTheServer(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		tap := newWiretap(c)
		tap.OnDial(func(string) error { time.Sleep(20 * time.Millisecond); return nil })
		busy, quiet := guardedLocker(t, c, redlock.WithDialer(tap.Dial)), guardedLocker(t, c, redlock.WithDialer(tap.Dial))
		held, err := busy.Acquire(t.Context(), job)
		require.NoError(t, err)
		waiter := wait(t.Context(), quiet)
		time.Sleep(3 * time.Second)

		release(t, acquired(t, busy, "other"))
		release(t, held)
		rival := wait(t.Context(), busy)
		release(t, requireGrant(t, waiter, time.Now(), 25*time.Millisecond))
		release(t, requireGrant(t, rival, time.Now(), 25*time.Millisecond))
	})
}

// The waiter is slow to connect, so its claim is long.
func TestAFreeLockIsNotKeptForAWaiterThatHasHadIt(t *testing.T) {
	type acquire func(context.Context, *redlock.Locker) (*redlock.Lock, error)
	write := func(ctx context.Context, l *redlock.Locker) (*redlock.Lock, error) { return l.Acquire(ctx, job) }
	read := func(ctx context.Context, l *redlock.Locker) (*redlock.Lock, error) {
		return l.Acquire(ctx, job, redlock.WithShared(true))
	}
	permit := func(ctx context.Context, l *redlock.Locker) (*redlock.Lock, error) {
		return semaphore.Acquire(ctx, l, job, 1)
	}
	for name, test := range map[string]struct{ holder, waiter acquire }{
		"writers": {write, write}, "a reader waits": {write, read}, "a reader holds": {read, write}, "a permit": {permit, permit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				tap := newWiretap(c)
				tap.OnDial(func(string) error { time.Sleep(100 * time.Millisecond); return nil })
				near, slow := guardedLocker(t, c), guardedLocker(t, c, redlock.WithDialer(tap.Dial))
				for range 2 { // The second time, both have their subscriptions.
					held, err := test.holder(t.Context(), near)
					require.NoError(t, err)
					waiter := make(chan grant)
					go func() {
						k, err := test.waiter(t.Context(), slow)
						waiter <- grant{k, time.Now(), err}
					}()
					time.Sleep(2 * time.Second)
					release(t, acquired(t, slow, "other")) // With this proof it needs none of its claim.
					release(t, held)
					release(t, requireGrant(t, waiter, time.Now(), 25*time.Millisecond))

					require.Less(t, took(func() { held, err = test.holder(t.Context(), near) }), 25*time.Millisecond)
					require.NoError(t, err)
					release(t, held)
				}
			})
		})
	}
}

func TestAProcessThatNoLongerWaitsEndsItsSubscription(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		holder, l := newLocker(t, c), newLocker(t, c)
		for _, pause := range []time.Duration{time.Second, 15 * time.Second, 15 * time.Second} {
			held := acquired(t, holder, job, redlock.WithTTL(time.Hour))
			waiter := wait(t.Context(), l)
			time.Sleep(30 * time.Second)
			require.Equal(t, 3, c.Node(0).Connections())
			release(t, held)
			release(t, requireGrant(t, waiter, time.Now(), time.Millisecond))
			if time.Sleep(pause); pause > time.Second {
				require.Equal(t, 2, c.Node(0).Connections())
			}
		}
	})
}

func TestANodeThatReturnsSetsOffNoBurstAtTheOthers(t *testing.T) {
	const names = 200
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		holder, l := newLocker(t, c), newLocker(t, c)
		for i := range names {
			name := strconv.Itoa(i)
			acquired(t, holder, name, redlock.WithTTL(time.Hour))
			go func() { _, _ = l.Acquire(t.Context(), name) }() // It waits until the test ends.
			time.Sleep(time.Millisecond)
		}

		c.Node(0).Stop()
		time.Sleep(100 * time.Millisecond)
		require.NoError(t, c.Node(0).Restart())

		for range 30 {
			before := calls(c)[1]
			time.Sleep(20 * time.Millisecond)
			require.Less(t, calls(c)[1]-before, names/2)
		}
	})
}

// Polling would take 10 s here.
func TestAMoveFromARedisWithoutChannelsWakesWaiters(t *testing.T) {
	for name, acquire := range acquisitions {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 4)
				c.Node(3).SetError(forbidden, "SUBSCRIBE", "PUBLISH")
				moving := deploy(c, upTo(3), slowPoll, redlock.WithTTL(time.Minute)).from(t, deploy(c, []int{3}))
				k, err := acquire(t.Context(), moving.locker(t))
				require.NoError(t, err)
				distant(c)

				// Only the first of two waiters is called, and the previous node names it as a rival of the second.
				var waiters []chan grant
				for range 2 {
					l, got := moving.locker(t), make(chan grant, 1)
					go func() {
						k, err := acquire(t.Context(), l)
						got <- grant{k, time.Now(), err}
					}()
					waiters = append(waiters, got)
					time.Sleep(time.Second)
				}

				for _, got := range waiters {
					k = requireGrant(t, got, release(t, k), soon)
				}
			})
		})
	}
}
