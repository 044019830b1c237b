package admin_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// noticeLasts is for how long the notice of a break outlasts it.
const noticeLasts = 13 * time.Second

func TestBreakTakesALockAwayAndAnnouncesIt(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l, other := newLocker(t, c), newLocker(t, c, redlock.WithRetryDelay(time.Minute, time.Minute))
		k := acquired(t, l, job, redlock.WithTTL(time.Hour))
		got := make(chan error)
		go func() {
			_, err := other.Acquire(t.Context(), job)
			got <- err
		}()
		time.Sleep(time.Second)
		s := inspected(t, l)
		require.NoError(t, l.Break(t.Context(), s))
		require.Less(t, took(func() { require.NoError(t, <-got) }), time.Second, "the release is announced")
		requireOutcome(t, k.Renew(t.Context()), redlock.ErrLost)

		require.NoError(t, l.Break(t.Context(), s), "what is there now is somebody else's")
		assert.Equal(t, admin.StateHeld, inspected(t, l).State)
	})
}

func TestBreakDeletesAllTokensThatWereSeenAndNoOthers(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c, redlock.WithKeyPrefix("lock:"))
		for i, token := range []string{"a", "a", "b", "b", "c"} {
			c.Node(i).Set("lock:"+job, token, time.Hour)
		}
		s := inspected(t, l)
		require.Equal(t, admin.StateSplit, s.State)
		c.Node(4).Set("lock:"+job, "d", time.Hour)
		require.NoError(t, l.BreakForeign(t.Context(), s))
		assert.Equal(t, map[string]int{"d": 1}, c.Holders("lock:"+job))
	})
}

func TestBreakDeletesAnEmptyKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(3), func(n *redlocktest.Node) { n.Set(job, "", time.Hour) })
		require.NoError(t, l.BreakForeign(t.Context(), inspected(t, l)))
		assert.Empty(t, c.Holders(job))
	})
}

func TestBreakSaysWhenTooFewNodesConfirm(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		acquired(t, l, job, redlock.WithTTL(time.Hour))
		synctest.Wait()
		s := inspected(t, l)
		each(c, []int{0, 1}, (*redlocktest.Node).Stop)
		require.NoError(t, l.Break(t.Context(), s))

		c.Node(2).Stop()
		failed := requireQuorumError(t, l.Break(t.Context(), s))
		requireOutcome(t, failed, redlock.ErrNoQuorum)
		assert.Equal(t, "break", failed.Op)
		assert.Equal(t, 2, failed.Granted)
		assert.Equal(t, 3, failed.Failed)

		requireOutcome(t, l.Break(t.Context(), nil), redlock.ErrConfig)
		require.NoError(t, l.Close())
		requireOutcome(t, l.Break(t.Context(), s), redlock.ErrClosed)
	})
}

func TestBreakSaysSoWhenItCannotKnowWhatToBreak(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, newLocker(t, c), job, redlock.WithTTL(time.Hour))
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetError("LOADING") })
		require.ErrorIs(t, l.Break(t.Context(), inspected(t, l)), redlock.ErrNoQuorum)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetError("") })

		without := *inspected(t, l)
		without.Nodes = nil
		for _, addr := range c.Addrs() {
			without.Nodes = append(without.Nodes, admin.NodeStatus{Addr: addr, Held: true}) // as when it was encoded and decoded
		}
		require.ErrorIs(t, l.Break(t.Context(), &without), redlock.ErrConfig)
		require.NoError(t, k.Renew(t.Context()))
	})
}

// acquiring begins an attempt that succeeds, and returns while the votes of some nodes are still coming.
func acquiring(t *testing.T, c *redlocktest.Cluster, l client, slow ...int) <-chan *redlock.Lock {
	t.Helper()
	each(c, slow, func(n *redlocktest.Node) { n.SetDelay(100 * time.Millisecond) })
	got := make(chan *redlock.Lock)
	go func() {
		k, err := l.TryAcquire(t.Context(), job)
		assert.NoError(t, err)
		got <- k
	}()
	synctest.Wait()
	each(c, slow, func(n *redlocktest.Node) { n.SetDelay(0) })
	return got
}

// Its attempt was under way when the status was made.
func TestBreakLeavesTheLockOfANewHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		live, l := newLocker(t, c), newLocker(t, c)
		dead := tokenOf("dead")
		for _, n := range []*redlocktest.Node{c.Node(0), c.Node(1)} {
			n.Set(job, dead, 50*time.Millisecond)
		}
		got := acquiring(t, c, live, 0, 1)
		s := inspected(t, l)
		k := <-got
		require.Equal(t, "dead", s.Owner)
		require.NoError(t, l.Break(t.Context(), s))
		require.NoError(t, k.Renew(t.Context()))
	})
}

// A status that has only a part of its votes shows no holder at all.
func TestBreakLeavesTheLockOfANewHolderWhoseVotesWereStillComing(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		live, l := newLocker(t, c), newLocker(t, c)
		inspected(t, l) // it connects
		c.Node(4).Set(job, tokenOf("dead"), time.Hour)
		got := acquiring(t, c, live, 1, 2, 3)
		s := inspected(t, l)
		require.Equal(t, admin.StateSplit, s.State)
		k := <-got
		each(c, []int{2, 3}, (*redlocktest.Node).Hang) // they hide the quorum
		require.ErrorIs(t, l.Break(t.Context(), s), redlock.ErrTaken)
		each(c, []int{2, 3}, (*redlocktest.Node).Resume)
		require.NoError(t, k.Renew(t.Context()))
	})
}

// As while nodes are being added.
func TestBreakRefusesTheStatusOfOtherNodes(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		few, err := redlock.New(c.Addrs()[:3], redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		defer few.Close()
		old, added := client{few, admin.Of(few)}, newLocker(t, c)
		for _, who := range []struct{ inspects, breaks client }{{old, added}, {added, old}} {
			for _, dead := range []func(){
				func() {},
				func() { c.Node(0).Set(job, "dead", time.Hour) },
				func() { each(c, upTo(4), (*redlocktest.Node).Stop) },
			} {
				dead()
				require.ErrorIs(t, who.breaks.Break(t.Context(), inspected(t, who.inspects)), redlock.ErrConfig)
			}
			each(c, upTo(4), func(n *redlocktest.Node) { require.NoError(t, n.Restart()) })
		}
	})
}

func TestBreakReturnsOneErrorForAllTokens(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		a, b := tokenOf("a"), tokenOf("b")
		for i, value := range []string{a, a, b, b, tokenOf("c")} {
			c.Node(i).Set(job, value, time.Minute)
		}
		s := inspected(t, l)
		each(c, upTo(5), func(n *redlocktest.Node) { n.SetReplyDelay(100 * time.Millisecond) })
		time.AfterFunc(redlock.DefaultNodeTimeout+150*time.Millisecond, func() { each(c, upTo(3), (*redlocktest.Node).Stop) })
		err := l.Break(t.Context(), s)
		require.ErrorIs(t, err, redlock.ErrNoQuorum)
		require.NotContains(t, err.Error(), "\n")
	})
}

// One node is out of the operator's reach and one is far from it, so the holder sees a quorum for a while.
func TestBreakDeletesWhatALivingHolderRestores(t *testing.T) {
	for _, shared := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			k := acquired(t, newLocker(t, c), job, redlock.WithTTL(time.Hour), redlock.WithShared(shared))
			far := &lagging{}
			operator := newLocker(t, c, redlock.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == c.Addrs()[2] {
					return nil, errors.New("no route")
				}
				conn, err := c.Dial(ctx, network, addr)
				if addr == c.Addrs()[1] {
					far.Conn, conn = conn, far
				}
				return conn, err
			}))
			s := inspected(t, operator)
			renewed := errors.New("not renewed")
			far.once = func() {
				time.Sleep(10 * time.Millisecond)
				renewed = k.Renew(t.Context())
				time.Sleep(10 * time.Millisecond)
			}
			require.NoError(t, operator.Break(t.Context(), s))
			require.NoError(t, renewed)
			requireOutcome(t, k.Renew(t.Context()), redlock.ErrLost)
		})
	}
}

// lagging is a connection that calls a function before its next write.
type lagging struct {
	net.Conn
	once func()
}

func (l *lagging) Write(p []byte) (int, error) {
	if once := l.once; once != nil {
		l.once = nil
		once()
	}
	return l.Conn.Write(p)
}
