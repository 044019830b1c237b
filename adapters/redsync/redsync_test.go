package redsync_test

import (
	"context"
	"crypto/rand"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	redigolib "github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redquorum/go-redlock/adapters/redsync"
	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/adapters/redsync/redis/redigo"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAnEvenNumberOfNodesIsTaken(t *testing.T) {
	bubble(t, 4, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		c.Node(0).Stop()
		m := rs.NewMutex(job)
		require.NoError(t, m.Lock(), "three of four are a quorum")
		for _, fast := range []bool{true, false} {
			err := rs.NewMutex(job, redsync.WithFailFast(fast)).TryLock()
			var taken *redsync.ErrTaken
			require.ErrorAs(t, err, &taken)
		}
		c.Node(1).Stop()
		require.Error(t, rs.NewMutex("another").TryLock(), "two of four are none")
	})
}

func TestANodeThatIsNoNodeIsReportedByEveryOperation(t *testing.T) {
	p := redigo.NewPool(&redigolib.Pool{Dial: func() (redigolib.Conn, error) { return nil, errors.New("never dialled") }})
	for name, pools := range map[string][]redis.Pool{
		"no nodes":       {},
		"no pool":        {p, nil, p},
		"no redigo pool": {redigo.NewPool(nil)},
		"the same twice": {p, p, p},
	} {
		t.Run(name, func(t *testing.T) {
			rs := redsync.New(pools...)
			m := rs.NewMutex(job, redsync.WithValue("some"))
			err := m.Lock()
			require.Error(t, err)
			_, unlock := m.Unlock()
			_, extend := m.Extend()
			_, valid := m.Valid()
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			_, late := m.UnlockContext(ctx)
			for _, other := range []error{m.TryLock(), unlock, extend, valid, late} {
				require.ErrorIs(t, other, err)
			}
			require.NoError(t, rs.Close())
		})
	}
}

func TestWithoutNewThereAreNoNodesAndEveryOperationFails(t *testing.T) {
	for name, m := range map[string]*redsync.Mutex{
		"mutex of a zero Redsync": new(redsync.Redsync).NewMutex(job, redsync.WithValue("some")),
		"zero mutex":              new(redsync.Mutex),
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, redsync.ErrFailed, m.Lock())
			for _, do := range []func() (bool, error){m.Extend, m.Valid, m.Unlock} {
				ok, err := do()
				require.ErrorIs(t, err, redsync.ErrFailed)
				require.False(t, ok)
			}
		})
	}
	require.NoError(t, new(redsync.Redsync).Close())
}

func TestAfterCloseEverythingFails(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		rs := newRedsync(t, c)
		m := locked(t, rs)
		waiting := make(chan error, 1)
		go func() { waiting <- rs.NewMutex(job).Lock() }()
		synctest.Wait()
		require.NoError(t, rs.Close())
		require.ErrorIs(t, <-waiting, redlock.ErrClosed)
		require.ErrorIs(t, m.Lock(), redlock.ErrClosed)
		_, err := m.Extend()
		require.ErrorIs(t, err, redlock.ErrClosed)
		_, err = m.Unlock()
		require.ErrorIs(t, err, redlock.ErrClosed)
		_, err = m.Valid()
		require.ErrorIs(t, err, redlock.ErrClosed)
		require.Equal(t, map[string]int{m.Value(): 3}, c.Holders(job), "locks that are held stay held")
	})
}

func TestOneMutexMayBeUsedByManyGoroutines(t *testing.T) {
	bubble(t, 3, func(t *testing.T, c *redlocktest.Cluster) {
		m := newRedsync(t, c).NewMutex(job, redsync.WithTries(1000))
		var wg sync.WaitGroup
		inside := 0
		for i := range 10 {
			wg.Go(func() {
				for range 5 {
					if err := m.Lock(); err != nil {
						t.Errorf("goroutine %d: %v", i, err)
						return
					}
					inside++ // which the race detector watches
					if inside != 1 {
						t.Errorf("%d inside", inside)
					}
					if ok, err := m.Extend(); !ok || err != nil {
						t.Errorf("goroutine %d: extend: %v, %v", i, ok, err)
					}
					inside--
					if ok, err := m.Unlock(); !ok || err != nil {
						t.Errorf("goroutine %d: unlock: %v, %v", i, ok, err)
					}
				}
			})
			wg.Go(func() { // whoever only looks
				for range 5 {
					_, _ = m.Valid()
					_, _ = m.Value(), m.Until()
					time.Sleep(time.Millisecond)
				}
			})
		}
		wg.Wait()
		requireFree(t, c)
	})
}

func TestContendersInOneProcessExcludeEachOther(t *testing.T) {
	bubble(t, 5, func(t *testing.T, c *redlocktest.Cluster) {
		rs := []*redsync.Redsync{newRedsync(t, c), newRedsync(t, c)}
		var wg sync.WaitGroup
		inside, count := 0, 0
		for i := range 20 {
			wg.Go(func() {
				m := rs[i%2].NewMutex(job, redsync.WithTries(1000))
				for range 5 {
					if err := m.Lock(); err != nil {
						t.Errorf("contender %d: %v", i, err)
						return
					}
					inside++ // which the race detector watches
					if inside != 1 {
						t.Errorf("%d inside", inside)
					}
					time.Sleep(time.Millisecond)
					count++
					inside--
					if ok, err := m.Unlock(); !ok || err != nil {
						t.Errorf("contender %d: unlock: %v, %v", i, ok, err)
					}
				}
			})
		}
		wg.Wait()
		require.Equal(t, 100, count)
		requireFree(t, c)
	})
}

// realNode starts a node outside of virtual time: what the garbage collector starts belongs to no bubble.
func realNode(t *testing.T) (*redlocktest.Node, redis.Pool) {
	t.Helper()
	node := redlocktest.Start(t, 1).Node(0)
	p := &redigolib.Pool{Dial: func() (redigolib.Conn, error) { return redigolib.Dial("tcp", node.Addr()) }}
	t.Cleanup(func() { _ = p.Close() })
	return node, redigo.NewPool(p)
}

func TestNothingRemembersAMutexThatWasUnlocked(t *testing.T) {
	_, p := realNode(t)
	before := redsync.Cores()
	func() {
		m := redsync.New(p).NewMutex(job, redsync.WithGenValueFunc(func() (string, error) { return rand.Text(), nil }))
		require.NoError(t, m.Lock())
		_, err := m.Unlock() // on a busy machine, the reply may be late
		require.NotErrorIs(t, err, redsync.ErrLockAlreadyExpired)
	}()
	require.Eventually(t, func() bool {
		runtime.GC()
		return redsync.Cores() == before
	}, 30*time.Second, time.Millisecond)
}

func TestACopyOfARedsyncKeepsItOpen(t *testing.T) {
	_, p := realNode(t)
	rs := *redsync.New(p)
	for range 5 {
		runtime.GC()
		time.Sleep(10 * time.Millisecond) // what the collector starts runs some time later
		m := rs.NewMutex(job)
		require.NoError(t, m.Lock())
		_, err := m.Unlock()
		require.NotErrorIs(t, err, redlock.ErrClosed)
		require.NotErrorIs(t, err, redsync.ErrLockAlreadyExpired)
	}
	require.NoError(t, rs.Close())
}

func TestARedsyncThatIsForgottenClosesItself(t *testing.T) {
	node, p := realNode(t)
	before := goleak.IgnoreCurrent()
	func() {
		m := redsync.New(p).NewMutex(job)
		require.NoError(t, m.Lock())
		node.Stop()
		require.Error(t, m.TryLock()) // from now on somebody looks for the node's return
		require.Eventually(t, func() bool { return goleak.Find(before) != nil }, 30*time.Second, time.Millisecond)
		runtime.KeepAlive(m) // or it is forgotten before anybody looks
	}()
	require.Eventually(t, func() bool {
		runtime.GC()
		return goleak.Find(before) == nil
	}, 30*time.Second, time.Millisecond)
}
