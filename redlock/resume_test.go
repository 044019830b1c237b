package redlock_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAnotherProcessResumesAHeldLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		first := acquired(t, newLocker(t, c, redlock.WithOwner("web")), job)
		time.Sleep(4 * time.Second)

		second, err := newLocker(t, c).Resume(t.Context(), []string{job}, first.Token())
		require.NoError(t, err)
		require.Equal(t, first.Token(), second.Token())
		require.Equal(t, "web", second.Owner(), "the label is part of the token")
		require.Equal(t, validFor(redlock.DefaultTTL), second.Validity(), "resuming begins the TTL anew")

		time.Sleep(8 * time.Second)
		requireOutcome(t, first.Err(), redlock.ErrLost) // nobody told the first
		require.NoError(t, second.Renew(t.Context()))
		released(t, second)
		for i := range 5 {
			require.Empty(t, c.Node(i).Keys())
		}
	})
}

func TestALockThatIsNotHeldUnderTheTokenIsNotResumed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		released(t, k)
		_, err := l.Resume(t.Context(), []string{job}, k.Token())
		requireOutcome(t, err, redlock.ErrLost)
		require.Empty(t, c.Node(0).Keys(), "a lock that ended is not revived")

		other := acquired(t, l, job)
		_, err = l.Resume(t.Context(), []string{job}, k.Token())
		requireOutcome(t, err, redlock.ErrLost)
		require.Positive(t, other.Validity())
		require.NoError(t, other.Renew(t.Context()), "the holder is not disturbed")
		require.NoError(t, other.Release(t.Context()))
	})
}

func TestAResumeThatFailsLeavesTheLockToItsHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job, redlock.WithTTL(time.Minute))
		c.Node(0).Hang()
		c.Node(1).Hang()
		_, err := l.Resume(t.Context(), []string{job}, k.Token())
		requireOutcome(t, err, redlock.ErrNoQuorum)
		c.Node(0).Resume()
		c.Node(1).Resume()
		time.Sleep(5 * time.Second)
		require.Len(t, c.Holders(job), 1)
		require.NoError(t, k.Renew(t.Context()))
		require.NoError(t, k.Release(t.Context()))
	})
}

func TestAResumedLockHasAFencingTokenOfItsOwn(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c, redlock.WithFencing(true))
		first, err := l.AcquireAll(t.Context(), []string{"b", "a"})
		require.NoError(t, err)
		second, err := l.Resume(t.Context(), []string{"a", "b"}, first.Token(), redlock.WithAutoRenew(true))
		require.NoError(t, err)
		require.Greater(t, second.FencingToken(), first.FencingToken())
		time.Sleep(time.Minute)
		require.NoError(t, second.Err())
		require.NoError(t, second.Release(t.Context()))
		third := acquired(t, l, "a")
		require.Greater(t, third.FencingToken(), second.FencingToken())
		require.NoError(t, third.Release(t.Context()))
	})
}

func TestTokensThatMakeNoSenseAreRefused(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 1))
		for _, token := range []string{"", strings.Repeat("x", 257)} {
			_, err := l.Resume(t.Context(), []string{job}, token)
			requireOutcome(t, err, redlock.ErrConfig)
		}
	})
}

// The renewal of a Resume that was cancelled may still come to a quorum. By then
// the holder may have released the lock, and nothing must come back.
func TestAResumeThatWasCancelledRefillsNothing(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k, other := acquired(t, newLocker(t, c), job), newLocker(t, c)
		c.Node(2).Delete(job)
		each(c, []int{0, 1}, func(n *redlocktest.Node) { n.SetReplyDelay(100 * time.Millisecond) })

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		_, err := other.Resume(ctx, []string{job}, k.Token())
		requireOutcome(t, err, context.DeadlineExceeded)
		require.NoError(t, k.Release(t.Context()))
		time.Sleep(time.Second) // the replies to both have arrived
		requireFree(t, c, job)
	})
}

func TestAResumeThatGetsNoFencingNumberBringsNothingBack(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k := acquired(t, newLocker(t, c), job, redlock.WithFencing(true))
		var lag atomic.Int64
		other := newLocker(t, c, withHooks(c.Dial, lagging(&lag)))
		lag.Store(int64(100 * time.Millisecond))
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := other.Resume(ctx, []string{job}, k.Token(), redlock.WithFencing(true))
		requireOutcome(t, err, context.DeadlineExceeded)
		require.NoError(t, k.Release(t.Context()))
		requireFree(t, c, job)
		time.Sleep(time.Second) // what was on its way to the nodes arrives
		requireFree(t, c, job)
	})
}

// A command that waits for its node to be connected is not on its way yet: when
// the Resume has failed, what would change the lock must not go out any more.
func TestAResumeThatHasFailedChangesNothingAnyMore(t *testing.T) {
	for _, fencing := range []bool{false, true} {
		t.Run(fmt.Sprintf("fencing %v", fencing), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				k := acquired(t, newLocker(t, c), job)
				last, open := c.Addrs()[2], make(chan struct{})
				other := coldLocker(t, c, redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
					if addr == last {
						<-open
					}
					return c.Dial(ctx, network, addr)
				}))
				each(c, []int{0, 1}, func(n *redlocktest.Node) { n.SetReplyDelay(20 * time.Millisecond) })
				before, beforeLast := c.Node(0).CountOf("EVALSHA"), c.Node(2).CountOf("EVALSHA")

				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				failed := make(chan error)
				go func() {
					_, err := other.Resume(ctx, []string{job}, k.Token(), redlock.WithFencing(fencing))
					failed <- err
				}()
				for c.Node(0).CountOf("EVALSHA") == before {
					time.Sleep(time.Millisecond)
				}
				cancel()
				requireOutcome(t, <-failed, context.Canceled)
				close(open)
				time.Sleep(100 * time.Millisecond)
				require.Positive(t, c.Node(2).Connections(), "the last node is connected now")
				require.Equal(t, beforeLast, c.Node(2).CountOf("EVALSHA"), "the call must not have reached it")
			})
		})
	}
}

// A Resume can fail after its renewal: for want of a number, or because a node
// turns out to be there twice. What it has refilled by then could arrive after
// the holder's release.
func TestAResumeRefillsOnceItHasSucceededAndNotBefore(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"in time": time.Second, "too late": 50 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				k := acquired(t, newLocker(t, c), job, redlock.WithFencing(true))
				var lag atomic.Int64
				other := newLocker(t, c, withHooks(c.Dial, lagging(&lag)))
				synctest.Wait()
				c.Node(2).Delete(job)
				lag.Store(int64(100 * time.Millisecond))
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				resumed, err := other.Resume(ctx, []string{job}, k.Token(), redlock.WithFencing(true))
				if timeout < time.Second {
					requireOutcome(t, err, context.DeadlineExceeded)
					require.NoError(t, k.Release(t.Context()))
					time.Sleep(time.Second) // what was on its way to the nodes arrives
					requireFree(t, c, job)
					return
				}
				require.NoError(t, err)
				time.Sleep(200 * time.Millisecond)
				requireHolders(t, c, resumed, 3)
				require.NoError(t, resumed.Release(t.Context()))
			})
		})
	}
}

// A node may hold a stray key of somebody else. Whether the lock is lost is then
// for the others to say, and not for that node together with one that is slow or
// fails.
func TestAResumeSaysLostOnlyOfALockThatIsLost(t *testing.T) {
	broken := []byte("-ERR something went wrong\r\n")
	for name, play := range map[string]struct {
		number func(reply []byte) []byte // what becomes of the second node's answer to the draw
		want   error
	}{
		"late": {number: func(reply []byte) []byte { time.Sleep(200 * time.Millisecond); return reply }},
		"fails": {
			number: func([]byte) []byte { return broken },
			want:   redlock.ErrNoQuorum,
		},
		"has lost it": {
			number: func([]byte) []byte { return []byte("*4\r\n:5000\r\n$-1\r\n$1\r\nx\r\n:1\r\n") },
			want:   redlock.ErrLost,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				k := acquired(t, newLocker(t, c), job, redlock.WithFencing(true))
				c.Node(0).Set(job, "stray", time.Minute)
				tap := newWiretap(c)
				other := newLocker(t, c, redlock.WithDialer(tap.Dial))
				synctest.Wait()
				second := c.Addrs()[1]
				tap.OnReply(func(addr string, reply []byte) []byte {
					if draws := bytes.HasPrefix(reply, []byte(":")) && len(reply) > len(":1\r\n"); addr == second && draws {
						return play.number(reply)
					}
					return reply
				})
				resumed, err := other.Resume(t.Context(), []string{job}, k.Token(), redlock.WithFencing(true))
				if play.want == nil {
					require.NoError(t, err)
					require.NoError(t, resumed.Release(t.Context()))
					return
				}
				requireOutcome(t, err, play.want)
				require.NoError(t, k.Renew(t.Context()), "the lock stays with its holder")
				require.NoError(t, k.Release(t.Context()))
			})
		})
	}
}

// lagging returns a hook that makes what is written arrive late.
func lagging(lag *atomic.Int64) func(*hookedConn, string) {
	type lateBytes struct {
		at    time.Time
		bytes []byte
	}
	return func(conn *hookedConn, _ string) {
		sent, closed := make(chan lateBytes, 1000), make(chan struct{})
		conn.closing = sync.OnceFunc(func() { close(closed) })
		conn.write = func(p []byte) (int, error) {
			sent <- lateBytes{time.Now().Add(time.Duration(lag.Load())), bytes.Clone(p)}
			return len(p), nil
		}
		go func() {
			for {
				select {
				case late := <-sent:
					time.Sleep(time.Until(late.at))
					_, _ = conn.Conn.Write(late.bytes)
				case <-closed:
					return
				}
			}
		}()
	}
}

func TestResumeOnALockerThatKnewNoNodeYetCountsAServerOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := &harness.Misdialled{Cluster: newCluster(t, 3)}
		k := acquired(t, newLocker(t, c.Cluster), job)
		c.Node(1).Delete(job)
		c.Node(2).Delete(job)
		acquired(t, newLocker(t, c.Cluster), job)
		c.Wrong.Store(true)
		l := coldLocker(t, c.Cluster, redlock.WithDialer(c.Dial))
		_, err := l.Resume(t.Context(), []string{job}, k.Token())
		requireOutcome(t, err, redlock.ErrNoQuorum)
	})
}

// A Resume that fails gives nobody a lock, and so nothing may renew it, however
// it failed: the name would be blocked for as long as the process lives.
func TestAResumeThatHasFailedRenewsNothing(t *testing.T) {
	for name, test := range map[string]struct {
		spoil, mend func(*redlocktest.Node)
		want        error
	}{
		"cancelled": {
			func(n *redlocktest.Node) { n.SetReplyDelay(100 * time.Millisecond) },
			func(n *redlocktest.Node) { n.SetReplyDelay(0) },
			context.DeadlineExceeded,
		},
		"no quorum": {
			func(n *redlocktest.Node) { n.SetError("LOADING", "EVALSHA", "EVAL") },
			func(n *redlocktest.Node) { n.SetError("") },
			redlock.ErrNoQuorum,
		},
		"no number": {
			func(n *redlocktest.Node) { n.SetError("OOM command not allowed", "SET") },
			func(n *redlocktest.Node) { n.SetError("") },
			redlock.ErrNoQuorum,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				k, other := acquired(t, newLocker(t, c), job, redlock.WithFencing(true)), newLocker(t, c)
				each(c, []int{0, 1}, test.spoil)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
				defer cancel()
				_, err := other.Resume(ctx, []string{job}, k.Token(), redlock.WithAutoRenew(true), redlock.WithFencing(true))
				requireOutcome(t, err, test.want)
				each(c, []int{0, 1}, test.mend)
				time.Sleep(2 * redlock.DefaultTTL)
				requireFree(t, c, job)
			})
		})
	}
}

// That the nodes answered too late for the new holder says nothing about the
// lock, which a quorum has just renewed.
func TestAResumeThatComesTooLateHasNotLostTheLock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k, other := acquired(t, newLocker(t, c), job), newLocker(t, c)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(150 * time.Millisecond) })
		_, err := other.Resume(t.Context(), []string{job}, k.Token(), redlock.WithTTL(100*time.Millisecond))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		requireHolders(t, c, k, 3)
		require.Positive(t, k.Validity())
	})
}

func TestAResumedLockHasTheMinimumValidity(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetReplyDelay(200 * time.Millisecond) })
		_, err := l.Resume(t.Context(), []string{job}, k.Token(), redlock.WithTTL(time.Second), redlock.WithMinValidity(validFor(time.Second)-100*time.Millisecond))
		requireOutcome(t, err, redlock.ErrNoQuorum)
		_, err = l.Resume(t.Context(), []string{job}, k.Token(), redlock.WithTTL(time.Second), redlock.WithMinValidity(validFor(time.Second)-300*time.Millisecond))
		require.NoError(t, err)
	})
}

// Two that resume one lock at once have one token, so that it does not tell whom
// a node has given a number.
func TestTwoThatResumeALockAtOnceDoNotGetOneNumber(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		k := acquired(t, newLocker(t, c), job, redlock.WithFencing(true))
		// The first node hears of one first, and the second of the other.
		lags := [2][3]int64{{1, 7, 100}, {6, 6, 100}} // milliseconds
		numbers := make(chan uint64, len(lags))
		for _, lag := range lags {
			byAddr := make(map[string]*atomic.Int64)
			for node, addr := range c.Addrs() {
				byAddr[addr] = new(atomic.Int64)
				byAddr[addr].Store(lag[node] * int64(time.Millisecond))
			}
			l := newLocker(t, c, withHooks(c.Dial, func(conn *hookedConn, addr string) { lagging(byAddr[addr])(conn, addr) }))
			go func() {
				resumed, err := l.Resume(t.Context(), []string{job}, k.Token(), redlock.WithFencing(true))
				if err != nil {
					assert.ErrorIs(t, err, redlock.ErrNoQuorum)
					numbers <- 0
					return
				}
				numbers <- resumed.FencingToken()
			}()
		}
		one, other := <-numbers, <-numbers
		require.True(t, one == 0 && other == 0 || one != other, "both have %d", one)
	})
}

// Such a key has less time left than the guard adds to its own keys.
func TestUnderTheGuardALockOfAClientWithoutItIsResumedUnlessThereIsAPause(t *testing.T) {
	for _, fencing := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			l := guardedLocker(t, c, redlock.WithFencing(fencing))
			resume := func(left time.Duration) (*redlock.Lock, error) {
				c.Node(0).Set(job, "another library's", left)
				return l.Resume(t.Context(), []string{job}, "another library's")
			}

			_, err := resume(time.Second)
			requireOutcome(t, err, redlock.ErrNoQuorum)
			require.Equal(t, guardPause, requireQuorumError(t, err).Pause)
			_, left, _ := c.Node(0).Get(job)
			require.Equal(t, time.Second, left, "or the next attempt would succeed")
			_, err = resume(guardedTTL)
			require.NoError(t, err, "an old master keeps this one for as long as it grants locks")

			time.Sleep(guardPause)
			k, err := resume(time.Second)
			require.NoError(t, err)
			time.Sleep(guardedTTL / 2)
			require.NoError(t, k.Renew(t.Context()))
			_, err = l.Resume(t.Context(), []string{job}, "a third token")
			requireOutcome(t, err, redlock.ErrLost)
		})
	}
}
