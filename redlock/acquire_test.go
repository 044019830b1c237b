package redlock_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestAFreeNameIsLockedOnEveryNode(t *testing.T) {
	for _, n := range []int{1, 3, 5, 7} {
		t.Run(fmt.Sprintf("%d nodes", n), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, n)
				l := coldLocker(t, c, redlock.WithOwner("worker 7"))
				k := acquired(t, l, job)
				requireHolders(t, c, k, n)
				require.Equal(t, job, k.Name())
				require.Equal(t, []string{job}, k.Names())
				require.Equal(t, "worker 7", k.Owner())
				require.Zero(t, k.FencingToken())
				require.NoError(t, k.Err())
				_, ttl, _ := c.Node(0).Get(job)
				require.Equal(t, redlock.DefaultTTL, ttl)
			})
		})
	}
}

func TestAHeldNameIsTaken(t *testing.T) {
	for _, n := range []int{1, 3, 5, 7} {
		t.Run(fmt.Sprintf("%d nodes", n), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, n)
				holder, other := newLocker(t, c), newLocker(t, c)
				k := acquired(t, holder, job)

				for _, l := range []*redlock.Locker{holder, other} {
					_, err := l.TryAcquire(t.Context(), job)
					requireOutcome(t, err, redlock.ErrTaken)
					failed := requireQuorumError(t, err)
					require.Equal(t, "acquire", failed.Op)
					require.Equal(t, []string{job}, failed.Names)
					require.Equal(t, []string{job}, failed.Held)
					require.Equal(t, n/2+1, failed.Quorum)
					require.Zero(t, failed.Granted)
					require.Zero(t, failed.Failed)
					require.GreaterOrEqual(t, failed.Refused, n/2+1)
					require.Len(t, failed.Nodes, n)
				}
				require.Positive(t, k.Validity())
				requireHolders(t, c, k, n)
			})
		})
	}
}

func TestTheErrorOfATakenLockSaysWhoHoldsItAndForHowLong(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		acquired(t, l, job, redlock.WithOwner("web 1"), redlock.WithTTL(time.Minute))
		time.Sleep(20 * time.Second)
		// The second and the third ask one node only, which does not know the owner: others of this process have just been
		// refused.
		for _, owner := range []string{"web 1", "", ""} {
			_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(10*time.Millisecond))
			requireOutcome(t, err, redlock.ErrTaken)
			failed := requireQuorumError(t, err)
			require.Equal(t, owner, failed.Owner)
			require.InDelta(t, 40*time.Second, failed.TTL, float64(time.Second))
		}
		_, err := l.TryAcquire(t.Context(), job)
		require.ErrorContains(t, err, `redlock: "job" is held by "web 1"`)
	})
}

func TestAHolderWithoutAValidLabelHasNone(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		for _, token := range []string{"another library's", "abcdefghijklmnopqrstuv.two\nlines", "abcdefghijklmnopqrstuv." + strings.Repeat("x", 129)} {
			c.Node(0).Set(job, token, time.Minute)
			_, err := l.TryAcquire(t.Context(), job)
			requireOutcome(t, err, redlock.ErrTaken)
			require.Empty(t, requireQuorumError(t, err).Owner)
		}
		c.Node(0).Set(job, "a cached page", 0)
		_, err := l.TryAcquire(t.Context(), job)
		require.ErrorContains(t, err, `"job" is held by another client, and the key never expires`)
	})
}

func TestALockNeedsAQuorumOfTheConfiguredNodes(t *testing.T) {
	for _, n := range []int{1, 3, 5, 7} {
		for down := range n + 1 {
			t.Run(fmt.Sprintf("%d of %d down", down, n), func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					c := newCluster(t, n)
					l := coldLocker(t, c)
					each(c, upTo(down), (*redlocktest.Node).Stop)

					k, err := l.TryAcquire(t.Context(), job)
					if n-down >= n/2+1 {
						require.NoError(t, err)
						requireHolders(t, c, k, n-down)
						require.NoError(t, k.Release(t.Context()))
						requireFree(t, c, job)
						return
					}
					requireOutcome(t, err, redlock.ErrNoQuorum)
					failed := requireQuorumError(t, err)
					require.Equal(t, down, failed.Failed)
					require.Equal(t, n-down, failed.Granted, "the others are heard, too")
					require.Zero(t, failed.Refused)
					require.Empty(t, failed.Held)
					require.Len(t, failed.Nodes, n)
					for i, node := range failed.Nodes {
						require.Equal(t, c.Node(i).Addr(), node.Addr)
						require.Equal(t, "acquire", node.Op)
						if i < down {
							require.ErrorContains(t, node.Err, "connection refused")
							require.Contains(t, err.Error(), node.Addr)
						} else {
							require.NoError(t, node.Err)
						}
					}
					requireFree(t, c, job)
				})
			})
		}
	}
}

func TestNodesThatDieTogetherAreAllNamed(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		each(c, []int{0, 2, 4}, (*redlocktest.Node).Stop)
		synctest.Wait()

		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrNoQuorum)
		failed := requireQuorumError(t, err)
		require.Equal(t, 3, failed.Failed)
		require.Equal(t, 2, failed.Granted)
		for i, node := range failed.Nodes {
			if i%2 == 0 {
				require.Error(t, node.Err)
				require.Contains(t, err.Error(), node.Addr)
			} else {
				require.NoError(t, node.Err)
			}
		}
		requireFree(t, c, job)
	})
}

// foreign puts another owner's key on some nodes, each its own.
func foreign(c *redlocktest.Cluster, numbers ...int) map[string]int {
	for _, i := range numbers {
		c.Node(i).Set(job, fmt.Sprintf("other %d", i), time.Minute)
	}
	return c.Holders(job)
}

func TestASplitVoteIsTakenAndUndone(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		before := foreign(c, 0, 1, 2)

		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		failed := requireQuorumError(t, err)
		require.Equal(t, 3, failed.Refused)
		synctest.Wait()
		require.Equal(t, before, c.Holders(job), "our votes are gone, theirs are not")
	})
}

func TestARefusalBesideDeadNodesIsTaken(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		foreign(c, 0, 1)
		each(c, []int{2, 3}, (*redlocktest.Node).Stop)
		synctest.Wait()

		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrTaken)
		failed := requireQuorumError(t, err)
		for _, i := range []int{2, 3} {
			require.Error(t, failed.Nodes[i].Err, "a node that failed shows, though others decided")
			require.Contains(t, err.Error(), c.Node(i).Addr())
		}
	})
}

func TestSeveralNamesAreLockedTogetherOrNotAtAll(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		names := []string{"c", "a", "b", "a"}
		k, err := l.TryAcquireAll(t.Context(), names)
		require.NoError(t, err)
		require.Equal(t, []string{"c", "a", "b", "a"}, names, "the caller's slice is the caller's")
		require.Equal(t, "a", k.Name())
		require.Equal(t, []string{"a", "b", "c"}, k.Names())
		requireHolders(t, c, k, 5)

		_, err = l.TryAcquireAll(t.Context(), []string{"x", "c", "d", "b"})
		requireOutcome(t, err, redlock.ErrTaken)
		failed := requireQuorumError(t, err)
		require.Equal(t, []string{"b", "c", "d", "x"}, failed.Names)
		require.Equal(t, []string{"b", "c"}, failed.Held)
		require.Contains(t, err.Error(), `"b", "c" are held by`)
		requireFree(t, c, "d", "x")

		require.NoError(t, k.Release(t.Context()))
		requireFree(t, c, "a", "b", "c")
	})
}

func TestNamesOfALockCannotBeChangedFromOutside(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		k, err := l.TryAcquireAll(t.Context(), []string{"a", "b"})
		require.NoError(t, err)
		k.Names()[0] = "z"
		var failed *redlock.QuorumError
		c.Node(0).Hang()
		require.ErrorAs(t, k.Renew(t.Context()), &failed)
		failed.Names[0] = "z"
		c.Node(0).Resume()
		require.Equal(t, []string{"a", "b"}, k.Names())
	})
}

func TestAHungMinorityCostsNothing(t *testing.T) {
	for _, delay := range []time.Duration{0, 40 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				l := newLocker(t, c)
				each(c, []int{0, 1}, (*redlocktest.Node).Hang)
				each(c, []int{2, 3, 4}, func(n *redlocktest.Node) { n.SetDelay(delay) })

				var k *redlock.Lock
				require.Equal(t, delay, took(func() { k = acquired(t, l, job) }))
				require.Equal(t, delay, took(func() { require.NoError(t, k.Renew(t.Context())) }))
				require.Equal(t, delay, took(func() { require.NoError(t, k.Release(t.Context())) }))
			})
		})
	}
}

func TestAHungMajorityCostsTheNodeTimeout(t *testing.T) {
	for _, timeout := range []time.Duration{redlock.DefaultNodeTimeout, 80 * time.Millisecond} {
		t.Run(timeout.String(), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				// Whatever the TTL is.
				l := newLocker(t, c, redlock.WithNodeTimeout(timeout), redlock.WithTTL(time.Hour))
				each(c, []int{0, 1, 2}, (*redlocktest.Node).Hang)
				elapsed := took(func() {
					_, err := l.TryAcquire(t.Context(), job)
					requireOutcome(t, err, redlock.ErrNoQuorum)
					failed := requireQuorumError(t, err)
					require.Equal(t, 3, failed.Failed)
					for _, i := range upTo(3) {
						require.ErrorContains(t, failed.Nodes[i].Err, "no reply within the node timeout")
					}
				})
				require.Equal(t, timeout, elapsed)
				// Now that they are known to be sick, not even that.
				elapsed = took(func() {
					_, err := l.TryAcquire(t.Context(), job)
					requireOutcome(t, err, redlock.ErrNoQuorum)
				})
				require.LessOrEqual(t, elapsed, 25*time.Millisecond)
				requireFree(t, c, job)
			})
		})
	}
}

func TestNodesThatCannotBeDialledCostTheNodeTimeout(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		each(c, upTo(2), (*redlocktest.Node).Hang)
		l := coldLocker(t, c)
		elapsed := took(func() {
			_, err := l.TryAcquire(t.Context(), job)
			requireOutcome(t, err, redlock.ErrNoQuorum)
		})
		require.Equal(t, redlock.DefaultNodeTimeout, elapsed)
	})
}

func TestEveryAttemptHasAFreshToken(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		tap := newWiretap(c)
		var events recorder
		l := newLocker(t, c, redlock.WithDialer(tap.Dial), redlock.WithObserver(&events))
		c.Node(0).Set(job, "other", 0)

		before := len(tap.Tokens())
		_, err := l.Acquire(t.Context(), job, redlock.WithMaxWait(time.Minute))
		requireOutcome(t, err, redlock.ErrTaken)
		attempts := len(slices.DeleteFunc(events.take(), func(e redlock.Event) bool {
			_, ok := e.(redlock.Attempted)
			return !ok
		}))
		require.Greater(t, attempts, 10)
		seen := tap.Tokens()[before:]
		slices.Sort(seen)
		require.GreaterOrEqual(t, len(slices.Compact(seen)), attempts-1) // the last one may have been cut short
	})
}

// A failed attempt must not go on as if it had succeeded.
func TestAFailedAttemptIsNotRenewed(t *testing.T) {
	tests := map[string]func(t *testing.T, c *redlocktest.Cluster){
		"taken":       func(_ *testing.T, c *redlocktest.Cluster) { foreign(c, upTo(5)...) },
		"split":       func(_ *testing.T, c *redlocktest.Cluster) { foreign(c, 0, 1, 2) },
		"unreachable": func(_ *testing.T, c *redlocktest.Cluster) { each(c, upTo(3), (*redlocktest.Node).Stop) },
	}
	for name, prepare := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				l := newLocker(t, c)
				prepare(t, c)
				_, err := l.TryAcquire(t.Context(), job, redlock.WithAutoRenew(true))
				require.Error(t, err)
				time.Sleep(time.Second) // the undoing
				before := calls(c)
				time.Sleep(2 * redlock.DefaultTTL)
				require.Equal(t, before, calls(c), "nothing was sent for it any more")
			})
		})
	}
}

func TestAnErrorOfANodeThatGrantedIsUndone(t *testing.T) {
	for name, reply := range map[string]string{
		"error":   "-ERR the key was set all the same\r\n",
		"garbage": ":-7\r\n",
		"nothing": "$-1\r\n",
		"array":   "*1\r\n:5\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				tap := newWiretap(c)
				l := newLocker(t, c, redlock.WithDialer(tap.Dial))
				tap.OnReply(func(addr string, got []byte) []byte {
					if addr == c.Node(2).Addr() || string(got) != "+OK\r\n" && string(got) != ":0\r\n" {
						return got
					}
					return []byte(reply)
				})
				_, err := l.TryAcquire(t.Context(), job)
				requireOutcome(t, err, redlock.ErrNoQuorum)
				failed := requireQuorumError(t, err)
				require.Equal(t, 2, failed.Failed)
				require.Equal(t, 1, failed.Granted)
				tap.OnReply(nil)
				time.Sleep(time.Second)
				requireFree(t, c, job)
			})
		})
	}
}

// A node error shows through errors.As, whichever node it is.
func TestNodeErrorsAreFoundThroughTheQuorumError(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(1).Stop()
		c.Node(2).Stop()
		synctest.Wait()
		_, err := l.TryAcquire(t.Context(), job)
		var node *redlock.NodeError
		require.ErrorAs(t, err, &node)
		require.Equal(t, c.Node(1).Addr(), node.Addr)
		require.Contains(t, node.Error(), " ("+node.Addr+")")
		require.ErrorContains(t, errors.Unwrap(node), "refused")
	})
}

// The vote is as late as the client waits for it.
func TestAVoteThatComesWhenItIsTooLateMakesNoOutageOfContention(t *testing.T) {
	for range harness.Size(100, 10) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			distant(c)
			l := newLocker(t, c)
			for range 20 {
				warm(t, l)
			}
			c.Node(0).Set(job, redsyncs, time.Hour)
			c.Node(2).SetReplyDelay(10 * roundTrip)
			if _, err := l.TryAcquire(t.Context(), job); err != nil { // it may be just in time
				requireOutcome(t, err, redlock.ErrTaken)
			}
		})
	}
}
