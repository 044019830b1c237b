package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func inspected(t *testing.T, l client) *admin.Status {
	t.Helper()
	s, err := l.Inspect(t.Context(), job)
	require.NoError(t, err)
	return s
}

func TestInspectShowsWhoHoldsALockAndForHowLong(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c, redlock.WithOwner("worker 7"))
		require.Equal(t, admin.StateFree, inspected(t, l).State)

		k := acquired(t, l, job, redlock.WithTTL(time.Minute), redlock.WithFencing(true))
		synctest.Wait()
		time.Sleep(10 * time.Second)
		before := commands(c)
		s := inspected(t, newLocker(t, c))
		assert.Equal(t, admin.StateHeld, s.State)
		assert.Equal(t, k.Token(), s.Token())
		assert.Equal(t, "worker 7", s.Owner)
		assert.Equal(t, 50*time.Second, s.TTL)
		assert.Equal(t, k.FencingToken(), s.FencingToken)
		assert.Equal(t, 3, s.Quorum)
		assert.Equal(t, 5, s.HeldOn())
		for i, n := range s.Nodes {
			assert.EqualExportedValues(t, admin.NodeStatus{
				Addr: c.Addrs()[i], Held: true, Owner: "worker 7",
				TTL: 50 * time.Second, FencingToken: k.FencingToken(),
			}, n)
			assert.Equal(t, k.Token(), n.Token())
		}
		require.NotEqual(t, before, commands(c))

		require.NoError(t, k.Release(t.Context()))
		s = inspected(t, l)
		assert.Equal(t, admin.StateFree, s.State)
		assert.Empty(t, s.Token())
		assert.Equal(t, k.FencingToken(), s.FencingToken, "the counter outlives the lock")
	})
}

func TestInspectCountsTheProcessesThatWait(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		acquired(t, l, job, redlock.WithTTL(time.Hour))
		ctx, giveUp := context.WithCancel(t.Context())
		for _, other := range []client{newLocker(t, c), newLocker(t, c)} {
			for range 2 { // of one process, one competes for all
				go func() { _, _ = other.Acquire(ctx, job) }()
			}
		}
		time.Sleep(time.Second)
		assert.Equal(t, 2, inspected(t, l).Waiters)
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetError("NOPERM", "ZCARD") })
		assert.Zero(t, inspected(t, l).Waiters, "this user may not see the queue")
		each(c, upTo(3), func(n *redlocktest.Node) { n.SetError("") })
		giveUp()
		synctest.Wait()
		assert.Zero(t, inspected(t, l).Waiters)
	})
}

// What each of five nodes has: a letter for a token, - for nothing, x for a node
// that is down.
func TestTheStateFollowsFromWhatTheNodesHave(t *testing.T) {
	for nodes, want := range map[string]admin.State{
		"-----": admin.StateFree,
		"---xx": admin.StateFree,
		"--xxx": admin.StateUnknown,
		"xxxxx": admin.StateUnknown,
		"aaaaa": admin.StateHeld,
		"aaa--": admin.StateHeld,
		"aaaxx": admin.StateHeld,
		"aaabc": admin.StateHeld,
		"aa-xx": admin.StateUnknown,
		"aa--x": admin.StateUnknown,
		"aabbx": admin.StateUnknown,
		"a--xx": admin.StateUnknown,
		"a---x": admin.StateLostMajority,
		"aa---": admin.StateLostMajority,
		"aabb-": admin.StateSplit,
		"aabbc": admin.StateSplit,
		"ab--x": admin.StateSplit,
	} {
		t.Run(nodes, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 5)
				l := newLocker(t, c)
				for i, what := range nodes {
					switch what {
					case '-':
					case 'x':
						c.Node(i).Stop()
					default:
						c.Node(i).Set(job, string(what), time.Duration(i+1)*time.Second)
					}
				}
				s := inspected(t, l)
				assert.Equal(t, want, s.State, "%v", s)
				assert.Equal(t, want == admin.StateHeld, s.TTL > 0)
				if want == admin.StateHeld {
					assert.Equal(t, "a", s.Token())
				}
				if want == admin.StateSplit {
					assert.Empty(t, s.Token())
				}
				for i, what := range nodes {
					assert.Equal(t, what == 'x', s.Nodes[i].Err != nil, "node %d", i)
				}
			})
		})
	}
}

// Three of five: when the second shortest is over, only two are left.
func TestTheTTLOfALockIsWhatAQuorumStillGrants(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		for i, ttl := range []int{5, 1, 4, 2, 3} {
			c.Node(i).Set(job, "token of another library", time.Duration(ttl)*time.Second)
		}
		s := inspected(t, l)
		assert.Equal(t, 3*time.Second, s.TTL)
		assert.Empty(t, s.Owner)
		assert.Equal(t, "token of another library", s.Token())

		each(c, []int{0, 1, 2}, func(n *redlocktest.Node) { n.Set(job, "for ever", 0) })
		assert.Equal(t, admin.Forever, inspected(t, l).TTL)
	})
}

func TestALockReleasedWithinItsMinimumHoldIsShownAsHeld(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job, redlock.WithMinHold(time.Minute))
		require.NoError(t, k.Release(t.Context()))
		synctest.Wait()
		s := inspected(t, l)
		assert.Equal(t, admin.StateHeld, s.State)
		assert.Equal(t, time.Minute, s.TTL)
		assert.Equal(t, k.Owner(), s.Owner)
	})
}

func TestInspectSaysWhatIsWrongWithANode(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c, redlock.WithNodeTimeout(time.Second))
		k := acquired(t, l, job)
		synctest.Wait()
		c.Node(0).Hang()
		c.Node(1).SetError("READONLY You can't write against a read only replica.")
		c.Node(4).Delete(job)
		var s *admin.Status
		require.Equal(t, time.Second, took(func() { s = inspected(t, l) }), "it waits for all")
		assert.Equal(t, admin.StateUnknown, s.State, "two have it, and two are not known")
		assert.Equal(t, k.Token(), s.Token())
		require.ErrorContains(t, s.Nodes[0].Err, "no reply")
		require.ErrorContains(t, s.Nodes[1].Err, "READONLY")
	})
}

func TestAStatusIsPrintedWithoutItsTokens(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithOwner("me"))
		k := acquired(t, l, job)
		synctest.Wait()
		s := inspected(t, l)
		var logged bytes.Buffer
		slog.New(slog.NewTextHandler(&logged, nil)).Info("seen", "status", s, "node", s.Nodes[0])
		slog.New(slog.NewJSONHandler(&logged, nil)).Info("seen", "status", s, "node", s.Nodes[0])
		encoded, err := json.Marshal(s)
		require.NoError(t, err)
		for _, text := range []string{
			s.String(), fmt.Sprintf("%v %+v %#v", s, s, s), fmt.Sprintf("%v %+v %#v", *s, *s, *s),
			fmt.Sprintf("%v %+v %#v", s.Nodes, s.Nodes, s.Nodes), string(encoded), logged.String(),
		} {
			assert.NotContains(t, text, k.Token()[:22])
			assert.Contains(t, text, "me")
		}
	})
}

func TestInspectEndsWithItsContextAndWithTheLocker(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		each(c, upTo(3), (*redlocktest.Node).Hang)
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(100*time.Millisecond, func() { cancel(errTest) })
		_, err := l.Inspect(ctx, job)
		require.ErrorIs(t, err, context.Canceled)
		require.ErrorIs(t, err, errTest)
		_ = requireQuorumError(t, err)

		_, err = l.Inspect(t.Context(), "")
		requireOutcome(t, err, redlock.ErrConfig)

		time.AfterFunc(100*time.Millisecond, func() { _ = l.Close() })
		_, err = l.Inspect(t.Context(), job)
		requireOutcome(t, err, redlock.ErrClosed)
		_, err = l.Inspect(t.Context(), job)
		requireOutcome(t, err, redlock.ErrClosed)
	})
}

func TestOnlyAnAdminWithItsOwnConnectionsClosesThem(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		require.NoError(t, l.Admin.Close())
		require.Equal(t, admin.StateFree, inspected(t, l).State)

		own, err := admin.New(c.Addrs(), redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		_, err = own.Inspect(t.Context(), job)
		require.NoError(t, err)
		require.NoError(t, own.Close())
		_, err = own.Inspect(t.Context(), job)
		requireOutcome(t, err, redlock.ErrClosed)
	})
}

func TestInspectDoesNotReadALargeValue(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).Set(job, strings.Repeat("x", 1<<20), time.Minute)
		c.Node(0).SetError("ERR too much work", "GET")
		assert.ErrorContains(t, inspected(t, l).Nodes[0].Err, "a value of more than 256 bytes is no token")
	})
}

// If Close waited for the call that has panicked, the bubble would report a deadlock.
func TestCloseReturnsAfterACallHasPanicked(t *testing.T) {
	var unset context.Context
	for name, call := range map[string]func(*admin.Admin){
		"Inspect": func(a *admin.Admin) { _, _ = a.Inspect(unset, "job") },
		"Check":   func(a *admin.Admin) { _, _ = a.Check(unset) },
		"Watch":   func(a *admin.Admin) { _, _ = a.Watch(unset, "") },
		"List": func(a *admin.Admin) {
			for _, err := range a.List(unset, "*") {
				t.Error("List has yielded without a context:", err)
			}
		},
		"the body of a loop over List": func(a *admin.Admin) {
			for _, err := range a.List(context.Background(), "") { //nolint:usetesting // The context of t is outside the bubble.
				require.NoError(t, err)
				panic("a bug of the program")
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLocker(t, newCluster(t, 1))
			acquired(t, l, "job")
			require.Panics(t, func() { call(l.Admin) }, name)
			require.NoError(t, l.Close())
		})
	}
}
