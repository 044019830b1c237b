package redlock_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// The rate of a name in a rush is tested in the simulation.

// acquisitions are the two ways of waiting.
var acquisitions = map[string]func(context.Context, *redlock.Locker) (*redlock.Lock, error){
	"a lock": func(ctx context.Context, l *redlock.Locker) (*redlock.Lock, error) { return l.Acquire(ctx, job) },
	"a permit": func(ctx context.Context, l *redlock.Locker) (*redlock.Lock, error) {
		return semaphore.Acquire(ctx, l, job, 1)
	},
}

// awayBy gives every command a round trip of d, and lets the Lockers measure it.
func awayBy(t *testing.T, c *redlocktest.Cluster, d time.Duration, lockers ...*redlock.Locker) {
	t.Helper()
	each(c, upTo(c.Len()), func(n *redlocktest.Node) { n.SetReplyDelay(d) })
	for _, l := range lockers {
		for range 40 {
			warm(t, l)
		}
	}
}

// A claim is 45 ms here, so the waiter with a limit moves back at 955 ms.
func TestAWaiterLosesItsPlaceOnlyAtTheEndOfItsWaitAndOnlyToAnother(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		releaseAt time.Duration
		hasRival  bool
		want      error
	}{
		"it has time":                  {releaseAt: 940 * ms, hasRival: true},
		"it is late":                   {releaseAt: 965 * ms, hasRival: true, want: redlock.ErrTaken},
		"it is late, but the only one": {releaseAt: 965 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				k, first, l, rival := held(t, c), newLocker(t, c), newLocker(t, c), newLocker(t, c)
				awayBy(t, c, 10*ms, l)

				wait(t.Context(), first, redlock.WithMaxWait(700*ms))
				time.Sleep(300 * ms)
				got := wait(t.Context(), l, redlock.WithMaxWait(time.Second), slowPoll) // A poll could overtake the rival.
				time.Sleep(300 * ms)
				if tt.hasRival {
					wait(t.Context(), rival)
				}

				time.Sleep(tt.releaseAt - 300*ms)
				release(t, k)
				require.ErrorIs(t, (<-got).err, tt.want)
			})
		})
	}
}

// Each caller has less than a round trip left when it becomes the head of its process.
func TestASeriesOfAttemptsThatAreCutShortIsNoOutage(t *testing.T) {
	for name, acquire := range acquisitions {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				awayBy(t, c, 10*time.Millisecond, l)
				_, err := acquire(t.Context(), l)
				require.NoError(t, err)

				var callers sync.WaitGroup
				for range 100 {
					callers.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 15*time.Millisecond)
						defer cancel()
						_, err := acquire(ctx, l)
						assert.NotErrorIs(t, err, redlock.ErrNoQuorum)
					})
					time.Sleep(4 * time.Millisecond)
				}
				callers.Wait()
			})
		})
	}
}

// The two other nodes disagree, so the head waits for the hung one while a caller behind it gives up.
func TestSplitVotesBesideOneHungNodeAreNoOutage(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := coldLocker(t, c) // It awaits a node for longer if it does not know its round trip.
		distant(c)
		c.Node(0).Set(job, "stray", time.Hour)
		c.Node(2).Hang()
		defer c.Node(2).Resume()

		wait(t.Context(), l)
		synctest.Wait()
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(400*time.Millisecond))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, redlock.ErrNoQuorum)
	})
}

// The nodes execute the first request, and hang before the next one. Each wait ends before the node timeout.
func TestNodesThatHangJustAfterAReplyAreAnOutage(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		firstWait time.Duration
		fencing   bool
	}{
		"the next request is that of the next head": {firstWait: 6 * ms},
		"the next request confirms a number":        {firstWait: 400 * ms, fencing: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c, redlock.WithFencing(tt.fencing))
				awayBy(t, c, 10*ms, l)
				for i := range c.Len() {
					c.Node(i).SetClock(time.Duration(i) * time.Second) // Their fencing numbers differ.
					time.AfterFunc(5*ms, c.Node(i).Hang)
					defer c.Node(i).Resume()
				}

				wait(t.Context(), l, redlock.WithMaxWait(tt.firstWait))
				synctest.Wait()
				_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(300*ms))
				require.ErrorIs(t, err, redlock.ErrNoQuorum)
			})
		})
	}
}

// The holder's key expires after a second, and a survey then finds the permit free.
func TestNodesThatHangAroundTheSurveyOfAFreePermitAreAnOutage(t *testing.T) {
	const ms = time.Millisecond
	for at := 980 * ms; at < 1030*ms; at += 5 * ms {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			l := newLocker(t, c)
			awayBy(t, c, 10*ms, l)
			for i := range c.Len() {
				c.Node(i).Set(job+"/1", "another holder", time.Second)
				time.AfterFunc(at, c.Node(i).Hang)
				defer c.Node(i).Resume()
			}

			_, err := semaphore.Acquire(t.Context(), l, job, 1, redlock.WithMaxWait(1400*ms))
			require.NotErrorIs(t, err, redlock.ErrTaken, "from %v on", at)
		})
	}
}

func TestAnErrorClaimsNoHolderOnceAnAttemptBeforeItWasCutShort(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		k, l := held(t, c), newLocker(t, c)
		awayBy(t, c, 100*time.Millisecond, l)

		head := wait(t.Context(), l, redlock.WithMaxWait(2*time.Second))
		synctest.Wait()
		behind := wait(t.Context(), l, redlock.WithMaxWait(2010*time.Millisecond))
		time.Sleep(1850 * time.Millisecond)
		release(t, k)

		require.ErrorIs(t, (<-head).err, redlock.ErrTaken)
		require.ErrorContains(t, (<-behind).err, "is held or wanted by")
	})
}

// The queue of the workers never empties, and each of them waits for most of its limit.
func TestWorkersAreAllServedAgainAfterOneSlowHold(t *testing.T) {
	const workers, hold, limit = 9, 100 * time.Millisecond, 2 * time.Second
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		awayBy(t, c, 50*time.Millisecond, l)

		began := time.Now()
		var slowed atomic.Bool
		work := func(context.Context, *redlock.Lock) error {
			if time.Since(began) > 2*limit && !slowed.Swap(true) {
				time.Sleep(limit)
			}
			time.Sleep(hold)
			return nil
		}

		var all sync.WaitGroup
		for range workers {
			all.Go(func() {
				for time.Since(began) < 7*limit {
					_ = l.Do(t.Context(), job, work, redlock.WithMaxWait(limit)) // The slow hold makes some calls fail.
				}
				for time.Since(began) < 12*limit {
					assert.NoError(t, l.Do(t.Context(), job, work, redlock.WithMaxWait(limit)))
				}
			})
			time.Sleep(2 * hold)
		}
		all.Wait()
	})
}
