package redlock_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestEveryMethodAfterCloseReturnsErrClosed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, "held")
		require.NoError(t, l.Close())
		before := commands(c)
		for name, call := range map[string]func() error{
			"Acquire":       func() error { _, err := l.Acquire(t.Context(), job); return err },
			"TryAcquire":    func() error { _, err := l.TryAcquire(t.Context(), job); return err },
			"AcquireAll":    func() error { _, err := l.AcquireAll(t.Context(), []string{job}); return err },
			"TryAcquireAll": func() error { _, err := l.TryAcquireAll(t.Context(), []string{job}); return err },
			"Do": func() error {
				return l.Do(t.Context(), job, func(context.Context, *redlock.Lock) error { panic("called") })
			},
			"Renew":   func() error { return k.Renew(t.Context()) },
			"Release": func() error { return k.Release(t.Context()) },
		} {
			err := call()
			requireOutcome(t, err, redlock.ErrClosed)
			requireShape(t, err)
			t.Log(name, err)
		}
		require.Equal(t, before, commands(c))
	})
}

func TestCloseIsIdempotentAndMayBeCalledByMany(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if err := l.Close(); err != nil {
					t.Error(err)
				}
				for i := range 3 {
					if n := c.Node(i).Connections(); n > 0 {
						// The node may not have noticed yet.
						time.Sleep(time.Millisecond)
						if n := c.Node(i).Connections(); n > 0 {
							t.Errorf("Close has returned with %d connections open", n)
						}
					}
				}
			})
		}
		wg.Wait()
		require.NoError(t, l.Close())
	})
}

// Time goes on in a bubble while several wait for one Close.
func TestCloseThatTakesAWhileMayBeCalledByMany(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		each(c, upTo(3), (*redlocktest.Node).Hang)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		require.Error(t, k.Release(ctx)) // which Close will wait for
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() { require.NoError(t, l.Close()) })
		}
		require.Positive(t, took(wg.Wait))
		each(c, upTo(3), (*redlocktest.Node).Resume)
	})
}

func TestCloseOfALockerThatWasNeverUsed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := coldLocker(t, newCluster(t, 3))
		require.Zero(t, took(func() { require.NoError(t, l.Close()) }))
	})
}

func TestCloseEndsAnAttemptAndUndoesIt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(100 * time.Millisecond) })
		result := make(chan error, 1)
		go func() {
			_, err := l.TryAcquire(t.Context(), job)
			result <- err
		}()
		time.Sleep(10 * time.Millisecond)
		elapsed := took(func() { require.NoError(t, l.Close()) })
		requireOutcome(t, <-result, redlock.ErrClosed)
		require.LessOrEqual(t, elapsed, 2*redlock.DefaultNodeTimeout)
		requireFree(t, c, job)
	})
}

func TestCloseEndsARenewalThatIsWaitedFor(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		each(c, upTo(3), (*redlocktest.Node).Hang)
		result := make(chan error, 1)
		go func() { result <- k.Renew(t.Context()) }()
		time.Sleep(10 * time.Millisecond)
		require.NoError(t, l.Close())
		requireOutcome(t, <-result, redlock.ErrClosed)
	})
}

func TestCloseLetsAReleaseFinish(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetDelay(100 * time.Millisecond) })
		result := make(chan error, 1)
		go func() { result <- k.Release(t.Context()) }()
		time.Sleep(10 * time.Millisecond)
		require.NoError(t, l.Close())
		require.NoError(t, <-result)
		requireFree(t, c, job)
	})
}

// A release returns when a quorum has answered. A program that then closes and
// exits must not leave the keys on the nodes that were slower.
func TestCloseWaitsForTheRestOfARelease(t *testing.T) {
	for name, slow := range map[string]func(t *testing.T, c *redlocktest.Cluster, tap *wiretap){
		"a slow way to the node": func(_ *testing.T, c *redlocktest.Cluster, _ *wiretap) {
			c.Node(4).SetDelay(100 * time.Millisecond)
		},
		"a connection that is being made": func(_ *testing.T, c *redlocktest.Cluster, tap *wiretap) {
			tap.OnDial(func(string) error { time.Sleep(100 * time.Millisecond); return nil })
			c.Node(4).DropConnections()
			synctest.Wait()
		},
		"a connection that breaks": func(_ *testing.T, c *redlocktest.Cluster, _ *wiretap) {
			c.Node(4).SetDelay(100 * time.Millisecond)
			time.AfterFunc(50*time.Millisecond, func() {
				c.Node(4).SetDelay(0)
				c.Node(4).DropConnections()
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				tap := newWiretap(c)
				l := newLocker(t, c, redlock.WithDialer(tap.Dial))
				k := acquired(t, l, job)
				requireHolders(t, c, k, 5)
				slow(t, c, tap)
				require.Zero(t, took(func() { require.NoError(t, k.Release(t.Context())) }))
				elapsed := took(func() { require.NoError(t, l.Close()) })
				require.LessOrEqual(t, elapsed, 2*redlock.DefaultNodeTimeout)
				requireFree(t, c, job)
			})
		})
	}
}

func TestCloseIsBoundedThoughNothingCanBeUndone(t *testing.T) {
	for name, strike := range map[string]func(*redlocktest.Node){
		"hung": (*redlocktest.Node).Hang, "stopped": (*redlocktest.Node).Stop,
		"mute": func(n *redlocktest.Node) { n.DropReplies(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				k := acquired(t, l, "held")
				each(c, upTo(3), strike)
				_, err := l.TryAcquire(t.Context(), job)
				require.Error(t, err)
				require.Error(t, k.Release(t.Context()))
				elapsed := took(func() { require.NoError(t, l.Close()) })
				require.LessOrEqual(t, elapsed, 2*redlock.DefaultNodeTimeout)
			})
		})
	}
}

// Whoever works under a lock learns of it at once, and keeps others out until the
// TTL is over: the work may need a moment to stop, or another process may take over.
func TestCloseEndsEveryLockAndLeavesItsKeys(t *testing.T) {
	for name, opts := range map[string][]redlock.LockOption{
		"by hand": nil, "renewed": {redlock.WithAutoRenew(true)}, "kept": {redlock.WithMinHold(time.Minute)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				k, unwatched := acquired(t, l, job, opts...), acquired(t, l, "unwatched", opts...)
				done := k.Done()
				ctx, cancel := k.Context(t.Context())
				defer cancel()
				require.Zero(t, took(func() { require.NoError(t, l.Close()) }))
				before := commands(c)
				require.True(t, isDone(done))
				requireOutcome(t, context.Cause(ctx), redlock.ErrClosed)
				for _, k := range []*redlock.Lock{k, unwatched} {
					requireOutcome(t, k.Err(), redlock.ErrClosed)
					require.Zero(t, k.Validity())
					require.True(t, isDone(k.Done()))
					requireHolders(t, c, k, 3)
				}
				time.Sleep(redlock.DefaultTTL)
				require.Equal(t, before, commands(c), "it is not renewed any more")
				requireFree(t, c, job, "unwatched")
				requireOutcome(t, k.Err(), redlock.ErrClosed)
			})
		})
	}
}

// Close ends the locks that are watched, and this one begins to be while it does.
func TestALockThatIsWatchedDuringCloseEnds(t *testing.T) {
	for reading := range 4 { // Close comes while this reading of the clock is taken
		synctest.Test(t, func(t *testing.T) {
			source := &interrupted{Clock: clock.System()}
			l := newLocker(t, newCluster(t, 3), withClock(source))
			k := acquired(t, l, job)
			source.at(reading, func() { require.NoError(t, l.Close()) })
			done := k.Done()
			source.at(0, nil)
			require.NoError(t, l.Close())
			require.Zero(t, took(func() { <-done }))
		})
	}
}

// interrupted is a clock that does something else during one reading.
type interrupted struct {
	clock.Clock

	mu   sync.Mutex // guards what follows
	left int
	do   func()
}

func (c *interrupted) at(reading int, do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left, c.do = reading, do
}

func (c *interrupted) Elapsed() time.Duration {
	c.mu.Lock()
	do := c.do
	if c.left > 0 {
		do = nil
	} else {
		c.do = nil
	}
	c.left--
	c.mu.Unlock()
	if do != nil {
		do()
	}
	return c.Clock.Elapsed()
}

// Everything at once, and nothing may hang or stay behind.
func TestCloseInTheMiddleOfEverything(t *testing.T) {
	for range harness.Size(20, 4) {
		t.Run("", func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				var wg sync.WaitGroup
				for i := range 12 {
					wg.Go(func() {
						for {
							k, err := l.Acquire(t.Context(), []string{"a", "b"}[i%2], redlock.WithAutoRenew(i%3 == 0))
							if err != nil {
								requireOutcome(t, err, redlock.ErrClosed)
								return
							}
							time.Sleep(3 * time.Millisecond)
							_ = k.Renew(t.Context())
							_ = k.Release(t.Context()) // ErrClosed or nil
						}
					})
				}
				each(c, upTo(3), func(n *redlocktest.Node) { n.SetDelay(time.Millisecond) })
				time.Sleep(100 * time.Millisecond)
				require.NoError(t, l.Close())
				wg.Wait()
			})
		})
	}
}

// A redigo pool can have a Dial that nothing ends.
func TestCloseAbandonsTheDialsOfAllNodesAtOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		pools := make([]*redis.Pool, 3)
		for i := range pools {
			pools[i] = &redis.Pool{Dial: func() (redis.Conn, error) {
				time.Sleep(30 * time.Second)
				return nil, errTest
			}}
		}
		l, err := redlock.NewWithPools(pools)
		require.NoError(t, err)
		_, err = l.TryAcquire(t.Context(), job)
		require.Error(t, err)
		assert.LessOrEqual(t, took(func() { require.NoError(t, l.Close()) }), 100*time.Millisecond)
		time.Sleep(30 * time.Second) // The abandoned calls must end within the bubble.
	})
}
