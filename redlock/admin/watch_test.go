package admin_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// A watchLog takes the notices of one watch as they come, except those of locks that have not changed.
type watchLog struct {
	mu      sync.Mutex
	notices []admin.Notice
	closed  bool
}

// watching begins to watch; the watch ends with the test.
func watching(t *testing.T, l client, pattern string, opts ...admin.WatchOption) *watchLog {
	t.Helper()
	notices, err := l.Watch(t.Context(), pattern, opts...)
	require.NoError(t, err)
	w := &watchLog{}
	go func() {
		for n := range notices {
			if n.Kind == admin.NoticeHeld {
				continue
			}
			w.mu.Lock()
			w.notices = append(w.notices, n)
			w.mu.Unlock()
		}
		w.mu.Lock()
		w.closed = true
		w.mu.Unlock()
	}()
	synctest.Wait()
	return w
}

// all returns the notices since the last time.
func (w *watchLog) all() []admin.Notice {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	notices := w.notices
	w.notices = nil
	return notices
}

// said returns them in short.
func (w *watchLog) said() []string {
	var said []string
	for _, n := range w.all() {
		if n.Name == "" {
			said = append(said, string(n.Kind))
		} else {
			said = append(said, string(n.Kind)+" "+n.Name)
		}
	}
	return said
}

// everySecond lets tests wait for half a second more, so that they end between two listings.
var everySecond = admin.WithInterval(time.Second)

const between = 500 * time.Millisecond

func TestWatchReportsWhoAcquiresAndReleasesALock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithOwner("me"), redlock.WithTTL(time.Minute))
		acquired(t, l, "before")
		w := watching(t, newLocker(t, c), "*o*", everySecond)
		time.Sleep(between)
		notices := w.all()
		require.Len(t, notices, 1)
		assert.Equal(t, admin.NoticeFound, notices[0].Kind)
		assert.Equal(t, "before", notices[0].Name)
		assert.True(t, notices[0].HeldLonger)
		assert.Contains(t, notices[0].String(), "held for 0s or longer")

		k := acquired(t, l, job)
		acquired(t, l, "unseen")
		time.Sleep(time.Second)
		notices = w.all()
		require.Len(t, notices, 1)
		n := notices[0]
		assert.Equal(t, admin.NoticeAcquired, n.Kind)
		assert.Equal(t, job, n.Name)
		assert.Equal(t, "me", n.Owner)
		assert.False(t, n.HeldLonger)
		assert.InDelta(t, time.Minute, n.TTL, float64(time.Second))
		assert.Equal(t, k.Token(), n.Status.Token())
		assert.NotContains(t, fmt.Sprintf("%v %+v", n, n), k.Token())

		time.Sleep(10 * time.Second)
		require.NoError(t, k.Release(t.Context()))
		acquired(t, l, job)
		time.Sleep(time.Second)
		notices = w.all()
		require.Len(t, notices, 2, "the next holder came between two listings")
		assert.Equal(t, admin.NoticeReleased, notices[0].Kind)
		assert.Equal(t, "me", notices[0].Owner)
		assert.Equal(t, 11*time.Second, notices[0].Held)
		assert.Equal(t, admin.NoticeAcquired, notices[1].Kind)
	})
}

func TestEachListingShowsTheNodesAndTheWaitersOfAHeldLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l, other := newLocker(t, c, redlock.WithTTL(time.Hour)), newLocker(t, c)
		acquired(t, l, job)
		notices, err := l.Watch(t.Context(), job, everySecond)
		require.NoError(t, err)
		require.Equal(t, admin.NoticeFound, (<-notices).Kind)
		n := <-notices
		require.Equal(t, admin.NoticeHeld, n.Kind)
		assert.Equal(t, 3, n.Status.HeldOn())
		assert.Zero(t, n.Status.Waiters)

		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		go func() { _, _ = other.Acquire(ctx, job) }()
		c.Node(2).Delete(job)
		time.Sleep(between)
		n = <-notices
		require.Equal(t, admin.NoticeHeld, n.Kind)
		assert.Equal(t, 2, n.Status.HeldOn())
		assert.Equal(t, 1, n.Status.Waiters)
	})
}

func TestALockThatEndsWithItsTTLHasExpired(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		w := watching(t, l, "job*", everySecond)
		time.Sleep(between)
		k := acquired(t, l, job, redlock.WithTTL(5*time.Second))
		time.Sleep(3 * time.Second)
		require.NoError(t, k.Renew(t.Context()))
		time.Sleep(4 * time.Second)
		require.Equal(t, []string{"acquired job"}, w.said())
		time.Sleep(2 * time.Second)
		require.Equal(t, []string{"expired job"}, w.said())

		k = acquired(t, l, job, redlock.WithMinHold(30*time.Second))
		require.NoError(t, k.Release(t.Context()))
		time.Sleep(time.Minute)
		require.Equal(t, []string{"acquired job", "expired job"}, w.said(), "the nodes cannot tell a release within the minimum hold")
	})
}

func TestALockThatIsHeldForTooLongIsStuckOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		w := watching(t, l, "job*", everySecond, admin.WithStuckAfter(10*time.Second))
		time.Sleep(between)
		acquired(t, l, job, redlock.WithTTL(time.Minute))
		time.Sleep(9 * time.Second)
		require.Equal(t, []string{"acquired job"}, w.said())
		time.Sleep(2 * time.Second)
		notices := w.all()
		require.Len(t, notices, 1)
		assert.Equal(t, admin.NoticeStuck, notices[0].Kind)
		assert.Equal(t, 10*time.Second, notices[0].Held)
		require.NoError(t, l.Break(t.Context(), notices[0].Status))
		time.Sleep(20 * time.Second)
		require.Equal(t, []string{"released job", "acquired job", "released job"}, w.said(), "the tombstone is a holder too")
	})
}

func TestVotesThatAreNoMajorityAreNoNotice(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		w := watching(t, l, "job*", everySecond)
		const token = "0123456789012345678901.me"
		c.Node(0).Set(job, token, 10*time.Second)
		time.Sleep(5 * time.Second)
		require.Empty(t, w.said())
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, token, time.Minute) })
		time.Sleep(5 * time.Second)
		each(c, upTo(2), func(n *redlocktest.Node) { n.Delete(job) })
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"acquired job", "released job"}, w.said())
	})
}

func TestWatchReportsAnOutageAndWhatItFindsAfterwards(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithTTL(time.Hour))
		acquired(t, l, job)
		w := watching(t, l, "job*", everySecond)
		c.Node(0).Stop()
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"found job"}, w.said(), "two of three are enough")
		c.Node(1).SetError("NOPERM", "SCAN")
		time.Sleep(5 * time.Second)
		notices := w.all()
		require.Len(t, notices, 1)
		assert.Equal(t, admin.NoticeNoQuorum, notices[0].Kind)
		require.ErrorIs(t, notices[0].Err, redlock.ErrNoQuorum)
		acquired(t, l, "job 2")
		time.Sleep(5 * time.Second)
		c.Node(1).SetError("")
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"found job 2", "quorum"}, w.said(), "the other was there all the time")
	})
}

func TestALockOfAnotherLibraryDoesNotEndWithANode(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		w := watching(t, newLocker(t, c), "job*", everySecond)
		time.Sleep(between)
		each(c, upTo(2), func(n *redlocktest.Node) { n.Set(job, "a token of another library", time.Minute) })
		time.Sleep(time.Second)
		c.Node(0).Stop()
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"acquired job"}, w.said(), "one vote is seen, and one is unknown")
		c.Node(1).Delete(job)
		require.NoError(t, c.Node(0).Restart())
		time.Sleep(5 * time.Second)
		require.Equal(t, []string{"released job"}, w.said())
	})
}

// A key space may have millions of keys of others.
func TestWatchingOneNameDoesNotReadTheKeySpace(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetError("NOPERM", "SCAN") })
		w := watching(t, l, job, everySecond)
		time.Sleep(between)
		before := commands(c)
		time.Sleep(10 * time.Second)
		for node, n := range commands(c) {
			assert.Equal(t, 10, n-before[node], "one for each look")
		}
		k := acquired(t, l, job)
		time.Sleep(time.Second)
		require.NoError(t, k.Release(t.Context()))
		time.Sleep(time.Second)
		require.Equal(t, []string{"acquired job", "released job"}, w.said())
		each(c, upTo(2), (*redlocktest.Node).Stop)
		time.Sleep(2 * time.Second)
		require.Equal(t, []string{"no quorum"}, w.said())
	})
}

func TestASlowConsumerDelaysItsOwnWatchAndNothingElse(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithTTL(time.Hour))
		acquired(t, l, "job 1")
		notices, err := l.Watch(t.Context(), "job*", everySecond)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		acquired(t, l, "job 2")
		assert.Equal(t, "job 1", (<-notices).Name)
		next := <-notices
		for next.Kind == admin.NoticeHeld {
			next = <-notices
		}
		assert.Equal(t, "job 2", next.Name)
		acquired(t, l, "job 3")
		time.Sleep(time.Minute)
		require.NoError(t, l.Close(), "nobody receives, and Close does not wait for that")
		_, open := <-notices
		assert.False(t, open)
	})
}

func TestAWatchEndsWithItsContextAndWithTheAdmin(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		ctx, cancel := context.WithCancel(t.Context())
		notices, err := l.Watch(ctx, "")
		require.NoError(t, err)
		cancel()
		for range notices {
			continue // until it is closed
		}
		_, err = l.Watch(ctx, "")
		require.ErrorIs(t, err, context.Canceled)

		for _, o := range []admin.WatchOption{nil, admin.WithInterval(0), admin.WithStuckAfter(-1)} {
			_, err = l.Watch(t.Context(), "", o)
			requireOutcome(t, err, redlock.ErrConfig)
		}
		_, err = l.Watch(t.Context(), "redlock:")
		requireOutcome(t, err, redlock.ErrConfig)
		w := watching(t, l, "")
		require.NoError(t, l.Close())
		_ = w.all()
		assert.True(t, w.closed)
		_, err = l.Watch(t.Context(), "")
		requireOutcome(t, err, redlock.ErrClosed)
	})
}

// How a lock ended does not depend on when somebody takes the notice.
func TestAReleaseThatIsReadLateIsARelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLocker(t, newCluster(t, 3))
		notices, err := l.Watch(t.Context(), "")
		require.NoError(t, err)
		var locks []*redlock.Lock
		for _, name := range []string{"a", "b"} {
			k, err := l.Acquire(t.Context(), name)
			require.NoError(t, err)
			locks = append(locks, k)
		}
		for seen := 0; seen < len(locks); {
			if n := <-notices; n.Kind != admin.NoticeHeld {
				seen++
			}
		}
		for _, k := range locks {
			require.NoError(t, k.Release(t.Context()))
		}
		time.Sleep(time.Minute)
		for released := 0; released < len(locks); {
			if n := <-notices; n.Kind != admin.NoticeHeld {
				assert.Equal(t, admin.NoticeReleased, n.Kind)
				assert.Less(t, n.Held, 10*time.Second)
				released++
			}
		}
	})
}

func TestASlowReaderIsNotToldOfLocksThatEndedLongAgo(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 3))
		acquired(t, l, "a")
		acquired(t, l, "b")
		acquired(t, l, job, redlock.WithTTL(time.Hour))
		notices, err := l.Watch(t.Context(), "", admin.WithStuckAfter(time.Second))
		require.NoError(t, err)
		for _, kind := range []admin.NoticeKind{admin.NoticeFound, admin.NoticeHeld, admin.NoticeStuck, admin.NoticeHeld, admin.NoticeHeld} {
			time.Sleep(20*time.Second + between)
			n := <-notices
			require.Equal(t, job, n.Name)
			assert.Equal(t, kind, n.Kind)
			assert.WithinDuration(t, time.Now(), n.At, admin.DefaultInterval)
		}
	})
}
