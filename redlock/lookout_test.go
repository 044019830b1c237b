package redlock_test

import (
	"context"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file is about quiet locks, whose own commands come too rarely to notice a loss. No Locker has an option.

const quietTTL = 5 * time.Minute

var quietKinds = map[string][]redlock.LockOption{
	"not renewed":     {redlock.WithTTL(quietTTL)},
	"renewed rarely":  {redlock.WithTTL(quietTTL), redlock.WithAutoRenew(true)},
	"a reader":        {redlock.WithTTL(quietTTL), redlock.WithShared(true)},
	"another library": {redlock.WithTTL(quietTTL), withRefill(false)},
}

// accidents make a node forget its keys.
var accidents = map[string]func(*testing.T, *redlocktest.Cluster, int){
	"a restart": func(t *testing.T, c *redlocktest.Cluster, node int) { restartEmpty(t, c.Node(node), time.Second) },
	"a flush":   flushNode,
	"a failover": func(t *testing.T, c *redlocktest.Cluster, node int) {
		require.NoError(t, c.Node(node).FailOver())
	},
}

// laggingCluster returns nodes whose replicas will lack all locks.
func laggingCluster(t *testing.T, nodes int) *redlocktest.Cluster {
	t.Helper()
	c := newCluster(t, nodes)
	each(c, upTo(nodes), (*redlocktest.Node).StopReplication)
	return c
}

// requireRivalWaits lets a rival with the default TTL wait for longer than any of its pauses.
func requireRivalWaits(t *testing.T, c *redlocktest.Cluster) {
	t.Helper()
	_, err := plainLocker(t, c, c.Addrs()).Acquire(t.Context(), job, redlock.WithMaxWait(time.Minute))
	require.ErrorIs(t, err, redlock.ErrTaken)
}

func TestAQuietLockIsRestoredBeforeARivalsPauseEnds(t *testing.T) {
	for kind, opts := range quietKinds {
		for accident, strike := range accidents {
			for _, nodes := range []int{1, 3} {
				t.Run(kind+"/"+accident+"/"+strconv.Itoa(nodes), func(t *testing.T) {
					synctest.Test(parallel(t), func(t *testing.T) {
						c := laggingCluster(t, nodes)
						k := acquired(t, plainLocker(t, c, c.Addrs()), job, opts...)
						for node := range nodes {
							time.Sleep(6 * time.Second)
							strike(t, c, node)
						}

						requireRivalWaits(t, c)
						require.NoError(t, k.Err())
					})
				})
			}
		}
	}
}

func TestALockIsRestoredAlthoughItsValueWasDropped(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithTTL(quietTTL))
		runtime.GC()
		flushNode(t, c, 0)
		requireRivalWaits(t, c)
	})
}

func TestOnlySoManyLocksThatAreLeftToExpireStayInMemory(t *testing.T) {
	harness.Slow(t)
	const pinned, further = 4096, 10
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := plainLocker(t, c, c.Addrs())
		var dropped []weak.Pointer[redlock.Lock]
		for i := range pinned + further {
			dropped = append(dropped, weak.Make(acquired(t, l, strconv.Itoa(i), redlock.WithTTL(quietTTL))))
		}
		kept := acquired(t, l, job, redlock.WithTTL(quietTTL))

		synctest.Wait()
		runtime.GC()
		for _, pointer := range dropped[pinned:] {
			require.Nil(t, pointer.Value())
		}

		flushNode(t, c, 0)
		time.Sleep(6 * time.Second)
		requireHolders(t, c, kept, 1)
	})
}

// The node swallows the first restoration, and then the connection breaks.
func TestABrokenConnectionDoesNotEndARestoration(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, opts := range [][]redlock.LockOption{{redlock.WithAutoRenew(true)}, quietKinds["not renewed"]} {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, nodes)
				tap := newWiretap(c)
				l, err := redlock.New(c.Addrs(), redlock.WithDialer(tap.Dial))
				require.NoError(t, err)
				defer l.Close()
				k := acquired(t, l, job, opts...)
				synctest.Wait()

				var isBroken atomic.Bool
				tap.OnReply(func(_ string, reply []byte) []byte {
					if strings.Contains(string(reply), "PAUSED") && !isBroken.Swap(true) {
						c.Node(0).Hang()
						time.AfterFunc(time.Millisecond, func() {
							c.Node(0).DropConnections()
							time.AfterFunc(time.Millisecond, c.Node(0).Resume)
						})
					}
					return reply
				})
				restartEmpty(t, c.Node(0), 0)

				time.Sleep(7 * time.Second)
				require.True(t, isBroken.Load())
				require.NoError(t, k.Err())
				requireHolders(t, c, k, nodes)
			})
		}
	}
}

func TestManyLocksSurviveARollingRestartAtADistance(t *testing.T) {
	count := 10_000
	if testing.Short() || harness.Raced {
		count = 600
	}

	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := plainLocker(t, c, c.Addrs())
		locks := make([]*redlock.Lock, count)
		for i := range locks {
			locks[i] = acquired(t, l, strconv.Itoa(i), redlock.WithTTL(quietTTL))
		}
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(20 * time.Millisecond) })

		for node := range 2 {
			restartEmpty(t, c.Node(node), 0)
			time.Sleep(1200 * time.Millisecond)
			require.Len(t, c.Node(node).Keys(), count+1, "with the marker")
		}
		require.Zero(t, countLost(locks))
	})
}

func TestTheLookoutHasABoundedCostAndEndsWithItsLocks(t *testing.T) {
	for nodes, callsPerRound := range map[int]int{1: 2 + 32, 3: 2} {
		requireLookoutCosts(t, nodes, callsPerRound)
	}
}

func requireLookoutCosts(t *testing.T, nodes, callsPerRound int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		c := newCluster(t, nodes)
		l := plainLocker(t, c, c.Addrs(), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		for i := range 50 {
			acquired(t, l, strconv.Itoa(i), redlock.WithTTL(time.Minute))
		}

		time.Sleep(time.Second)
		before := calls(c)[0]
		time.Sleep(30 * time.Second)
		assert.InDelta(t, 7*callsPerRound, calls(c)[0]-before, float64(callsPerRound), "a round every 4 to 5 s")

		time.Sleep(time.Minute)
		before = commands(c)[0]
		time.Sleep(time.Minute)
		assert.Equal(t, before, commands(c)[0])

		require.NoError(t, l.Close())
		assert.Empty(t, log.String(), "a lock that is left to expire is no loss")
	})
}

// The holder cannot reach the node while it pauses, and so never sees a pause.
func TestAQuietLockEndsOnceItsHolderIsBackAndFindsItGone(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l, tap := cutOffLocker(t, c)
		k := acquired(t, l, job, redlock.WithTTL(quietTTL))
		reconnect := cutOff(c, tap)
		flushNode(t, c, 0)
		require.NoError(t, plainLocker(t, c, c.Addrs()).Do(t.Context(), job, noWork))

		reconnect()
		time.Sleep(2 * time.Second)
		require.ErrorIs(t, k.Err(), redlock.ErrLost)
		requireFree(t, c, job)
	})
}

// cutOffLocker returns a Locker without options, for [cutOff].
func cutOffLocker(t *testing.T, c *redlocktest.Cluster) (*redlock.Locker, *wiretap) {
	t.Helper()
	tap := newWiretap(c)
	l, err := redlock.New(c.Addrs(), redlock.WithDialer(tap.Dial))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	return l, tap
}

// cutOff keeps one Locker from the nodes, until the result is called.
func cutOff(c *redlocktest.Cluster, tap *wiretap) (reconnect func()) {
	tap.OnDial(func(string) error { return errTest })
	each(c, upTo(c.Len()), (*redlocktest.Node).DropConnections)
	return func() { tap.OnDial(func(string) error { return nil }) }
}

func TestALockThatThisLockerHasResumedAndReleasedDoesNotComeBack(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := plainLocker(t, c, c.Addrs())
		first := acquired(t, l, job, redlock.WithTTL(quietTTL))
		second, err := l.Resume(t.Context(), first.Names(), first.Token())
		require.NoError(t, err)
		released(t, second)

		restartEmpty(t, c.Node(0), 0)
		time.Sleep(10 * time.Second)
		requireFree(t, c, job)
	})
}

func TestALockThatAnotherLockerHasReleasedLeavesTheKeyToItsSuccessor(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		first := acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithTTL(quietTTL))
		second, err := plainLocker(t, c, c.Addrs()).Resume(t.Context(), first.Names(), first.Token())
		require.NoError(t, err)
		released(t, second)

		// The first Locker asks sooner after the flush than the successor's.
		time.Sleep(time.Second)
		successor := acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithTTL(quietTTL))
		time.Sleep(6 * time.Second)
		flushNode(t, c, 0)

		time.Sleep(6 * time.Second)
		requireHolders(t, c, successor, 1)
	})
}

func TestALockThatIsFlushedJustAfterTheLookoutsQuestionsIsNotForgotten(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		k := acquired(t, plainLocker(t, c, c.Addrs()), job, redlock.WithTTL(quietTTL))
		c.Node(0).SetReplyDelay(10 * time.Millisecond)
		before := calls(c)[0]
		for calls(c)[0] < before+2 {
			time.Sleep(time.Millisecond)
		}
		flushNode(t, c, 0)

		time.Sleep(6 * time.Second)
		requireHolders(t, c, k, 1)
	})
}

func TestMiniredisGetsNoKeyBack(t *testing.T) {
	t.Parallel()
	s := miniredis.RunT(t)
	t.Cleanup(s.Server().Close) // miniredis panics at an INFO that it reads during its own Close.
	l := lockerOn(t, []string{s.Addr()})

	k, err := l.Acquire(t.Context(), job, redlock.WithTTL(quietTTL))
	require.NoError(t, err)
	s.Del(job)
	require.ErrorIs(t, k.Renew(t.Context()), redlock.ErrLost)
	require.Empty(t, s.Keys())

	for range 2 {
		ran, err := l.DoOnce(t.Context(), job, window, func(context.Context, *redlock.Lock) error { return nil })
		require.NoError(t, err)
		require.True(t, ran)
		s.FastForward(2 * window)
	}
}
