package redlock_test

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	jobrules "github.com/redquorum/go-redlock/internal/decide/job"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// All methods of one lock at once: for the race detector.
func TestALockIsSafeForConcurrentUse(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for range 15 {
			k := acquired(t, l, job, redlock.WithAutoRenew(true), redlock.WithTTL(20*time.Millisecond))
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() { _ = k.Renew(t.Context()) })
				wg.Go(func() { <-k.Done() })
				wg.Go(func() {
					ctx, cancel := k.Context(t.Context())
					defer cancel()
					<-ctx.Done()
				})
				wg.Go(func() { _, cancel := k.Context(t.Context()); cancel() })
				wg.Go(func() { _, _, _, _ = k.Validity(), k.Err(), k.Token(), k.FencingToken() })
				wg.Go(func() {
					time.Sleep(rand.N(40 * time.Millisecond))
					_ = k.Release(t.Context())
				})
			}
			wg.Wait()
			synctest.Wait()
			requireFree(t, c, job)
		}
	})
}

// A yieldingClock lets other goroutines run at each reading. On one processor, a goroutine would
// otherwise run on to the next mutex that all share, and the race detector would see that as order.
type yieldingClock struct{ clock.Clock }

func (c yieldingClock) Elapsed() time.Duration {
	// Replies wake their callers one by one. These meet only if some pause for much longer than others.
	for range 1 << rand.N(7) {
		runtime.Gosched()
	}
	return c.Clock.Elapsed()
}

func withYieldingClock() redlock.Option { return withClock(yieldingClock{clock.System()}) }

// logOfRace returns what a Locker with a [yieldingClock] logs during a scene on one node.
func logOfRace(t *testing.T, scene func(*testing.T, *redlock.Locker, *redlocktest.Cluster)) string {
	t.Helper()
	var log bytes.Buffer
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		scene(t, newLocker(t, c, withYieldingClock(), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))), c)
	})
	return log.String()
}

const racers = 16

// race calls do in as many goroutines as there are racers, each with a name of its own.
func race(do func(name string)) {
	var wg sync.WaitGroup
	for i := range racers {
		wg.Go(func() { do(job + strconv.Itoa(i)) })
	}
	wg.Wait()
}

func TestConcurrentTriesRememberEachRivalThatHasNotConceded(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, withYieldingClock())
		c.Node(2).Stop()
		for i := range racers {
			c.Node(1).Set(job+strconv.Itoa(i), low(i), time.Hour)
		}
		synctest.Wait()

		try := func(name string) {
			_, err := l.TryAcquire(t.Context(), name)
			assert.ErrorIs(t, err, redlock.ErrTaken)
		}
		require.Positive(t, took(func() { race(try) }), "the first tries wait for their rivals")
		require.Zero(t, took(func() { race(try) }), "a rival was forgotten")
	})
}

func TestConcurrentSkipsRememberTheRunOfEachJob(t *testing.T) {
	const window = 10 * time.Second
	log := logOfRace(t, func(t *testing.T, l *redlock.Locker, c *redlocktest.Cluster) {
		// These stand for runs that hang. Only their labels tell how old they are.
		runner, label := newLocker(t, c), redlock.WithOwner(token.WithDate("runner", time.Now()))
		for i := range racers {
			defer released(t, acquired(t, runner, job+strconv.Itoa(i), redlock.WithTTL(time.Hour), label))
		}

		for range 2 {
			race(func(name string) {
				ran, err := l.DoOnce(t.Context(), name, window, func(context.Context, *redlock.Lock) error { return nil })
				assert.False(t, ran)
				assert.NoError(t, err)
			})
			time.Sleep(window)
		}
	})
	assert.Equal(t, racers, strings.Count(log, jobrules.OverlapWarning), log)
}

func TestConcurrentUnconfirmedReleasesAreLoggedOnceAndAllCounted(t *testing.T) {
	const rounds = 4
	log := logOfRace(t, func(t *testing.T, l *redlock.Locker, c *redlocktest.Cluster) {
		for round := range rounds {
			c.Node(0).SetError("")
			race(func(name string) {
				assert.NoError(t, l.Do(t.Context(), name+"/"+strconv.Itoa(round), func(context.Context, *redlock.Lock) error {
					time.Sleep(time.Millisecond) // All have their locks before the node refuses.
					c.Node(0).SetError("NOREPLICAS Not enough good replicas to write.", "EVAL", "EVALSHA")
					return nil
				}))
			})
			time.Sleep(10 * time.Second)
		}
	})
	const line = `.*release not confirmed.* others_not_logged=`
	assert.Regexp(t, "^"+line+"0\n"+strings.Repeat(line+strconv.Itoa(racers-1)+"\n", rounds-1)+"$", log)
}

// The ration holds back the warning for the second cause. If that cause were stored after the vote
// has ended the first, the log would tell of a second end.
func TestAnObstacleEndsOnceThoughAnotherShardReportsDuringTheVote(t *testing.T) {
	harness.Slow(t)
	const rounds = 8
	log := logOfRace(t, func(t *testing.T, l *redlock.Locker, c *redlocktest.Cluster) {
		for range rounds {
			c.Node(0).SetError(fullMemory, "SET")
			tryEachSecond(t.Context(), l, 1)
			c.Node(0).SetError("")

			var voted atomic.Bool
			var shard sync.WaitGroup
			shard.Go(func() {
				for !voted.Load() {
					l.MeetObstacle(0, redis.Error("MISCONF the disk is full"))
					runtime.Gosched()
				}
			})
			k, err := l.TryAcquire(t.Context(), job)
			voted.Store(true)
			shard.Wait()
			require.NoError(t, err)
			released(t, k)
			tryEachSecond(t.Context(), l, 10)
		}
	})
	assert.Regexp(t, "^"+strings.Repeat(cannotVote("OOM")+votesAgain, rounds)+"$", log)
}
