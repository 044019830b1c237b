package admin_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/internal/token"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// This file is about nodes that have other data beside the locks.

// shaped looks like a token, but is the selector and the verifier of a link.
const shaped = "Zk3v9QpLm2Xc7RtY8uWb1F.verifier"

func setAll(c *redlocktest.Cluster, key, value string, ttl time.Duration) {
	each(c, upTo(c.Len()), func(n *redlocktest.Node) { n.Set(key, value, ttl) })
}

// owners returns the owner of each lock that a listing yields, by name.
func owners(t *testing.T, a *admin.Admin, pattern string) (map[string]string, admin.LeftOut) {
	t.Helper()
	found := make(map[string]string)
	left, err := a.Walk(t.Context(), pattern, func(s *admin.Status) bool {
		found[s.Name] = s.Owner
		return true
	})
	require.NoError(t, err)
	return found, left
}

func TestWithoutAPrefixOrAPatternOnlyLocksThatAreCertainlyOursAreListed(t *testing.T) {
	for _, test := range []struct {
		prefix, pattern string
		more            map[string]string
		others          int
	}{
		{"", "", nil, 4},
		{"", "*", map[string]string{"session": "", "reset": ""}, 0},
		{"lock:", "", map[string]string{"session": "", "reset": ""}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			l := newLocker(t, c, redlock.WithKeyPrefix(test.prefix), redlock.WithOwner("me"))
			acquired(t, l, job, redlock.WithFencing(true))
			acquired(t, l, "index", redlock.WithShared(true))
			holdPermits(t, l, "exports", 1)
			setAll(c, test.prefix+"session", `{"user": "ana"}`, time.Hour)
			setAll(c, test.prefix+"reset", shaped, time.Hour)
			setAll(c, test.prefix+"balance", "1500 euros and 20 cents", 0)
			c.Node(1).Set(test.prefix+"visits", "7", time.Hour)
			synctest.Wait()

			want := map[string]string{job: "me", "index": "readers", "exports/1": "me"}
			maps.Copy(want, test.more)
			found, left := owners(t, l.Admin, test.pattern)
			assert.Equal(t, want, found, test)
			assert.Equal(t, admin.LeftOut{OtherKeys: test.others}, left, test)
		})
	}
}

func TestAStatusHasNoPartOfAValueThatOnlyHasTheShapeOfAToken(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		c.Node(0).Set(job, shaped, time.Hour)
		s := inspected(t, newLocker(t, c))
		require.NotNil(t, s.NodesDiffer)
		assert.Empty(t, s.Owner+s.Nodes[0].Owner+s.NodesDiffer.Owner)
	})
}

// A key whose value could not be read is inspected, and so is one that changes during the listing.
func TestOtherDataThatIsInspectedIsNeitherListedNorNamedInAnError(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).Set("session", shaped, time.Hour)
		c.Node(0).SetError("TRYAGAIN", "GETRANGE")
		found, _ := owners(t, l.Admin, "")
		assert.Empty(t, found)

		c.Node(0).SetError("LOADING", "GETRANGE", "EVALSHA", "EVAL")
		_, errs := listed(t, l, "")
		require.Len(t, errs, 1)
		assert.Equal(t, []string{"*"}, requireQuorumError(t, errs[0]).Names)
	})
}

func TestKeysOfOtherTypesAndLargeValuesAreCounted(t *testing.T) {
	s, err := servers.For(t).Server()
	require.NoError(t, err)
	for _, command := range [][]any{{"HSET", "user", "name", "ana"}, {"SET", "video", strings.Repeat("x", 2<<20)}} {
		_, err = s.Do(command[0].(string), command[1:]...)
		require.NoError(t, err)
	}
	a, err := admin.New([]string{s.Addr()}, redlock.WithoutGuard(), redlock.WithNodeTimeout(3*time.Second))
	require.NoError(t, err)
	defer a.Close()

	found, left := owners(t, a, "")
	assert.Empty(t, found)
	assert.Equal(t, 2, left.OtherKeys)
}

func TestAKeyWithoutATTLBlocksTheLockAndIsNoHolder(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(0).Set(job, "1500", 0)
		assert.Equal(t, admin.StateLostMajority, inspected(t, l).State, "the other nodes grant the lock")
		for _, value := range []string{"1500", "1501"} {
			c.Node(1).Set(job, value, 0)
			assert.Equal(t, admin.StateBlocked, inspected(t, l).State)
		}
	})
}

func TestBreakDeletesOtherValuesOnlyIfAskedToAndNoKeyWithoutATTL(t *testing.T) {
	for _, test := range []struct {
		prefix, value string
		ttl           time.Duration
		want          error
	}{
		{"", tokenOf("me"), time.Hour, nil},
		{"", tokenOf("me"), 0, admin.ErrNoTTL},
		{"", "1500", 0, admin.ErrNoTTL},
		{"", "1500", time.Hour, admin.ErrForeign},
		{"", shaped, time.Hour, admin.ErrForeign},
		{"lock:", shaped, time.Hour, admin.ErrForeign},
		{"lock:", shaped, 0, admin.ErrNoTTL},
		{"lock:", "1500", time.Hour, admin.ErrForeign},
	} {
		for _, nodes := range []int{1, 3} {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				l, key := newLocker(t, c, redlock.WithKeyPrefix(test.prefix)), test.prefix+job
				each(c, upTo(nodes), func(n *redlocktest.Node) { n.Set(key, test.value, test.ttl) })
				s := inspected(t, l)
				err := l.Break(t.Context(), s)
				require.ErrorIs(t, err, test.want, test)
				assert.Equal(t, s.Breakable(), err)
				assert.NotContains(t, fmt.Sprint(err), test.value)
				assert.Equal(t, test.want == nil, len(c.Holders(key)) == 0, test)

				err = l.BreakForeign(t.Context(), s)
				assert.Equal(t, test.ttl != 0, err == nil, test)
				assert.Equal(t, test.ttl != 0, len(c.Holders(key)) == 0, test)
			})
		}
	}
}

func TestBreakSparesAKeyThatHasLostItsTTLSinceTheStatus(t *testing.T) {
	for _, shared := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			l := newLocker(t, c)
			acquired(t, l, job, redlock.WithTTL(time.Hour), redlock.WithShared(shared))
			s := inspected(t, l)
			value, _, _ := c.Node(0).Get(job)
			c.Node(0).Set(job, value, 0)

			err := l.BreakForeign(t.Context(), s)
			require.ErrorIs(t, err, admin.ErrNoTTL)
			require.NotErrorIs(t, err, redlock.ErrNoQuorum)
			assert.Equal(t, admin.StateBlocked, inspected(t, l).State)
		})
	}
}

func TestWatchDoesNotFollowOtherDataThatReplacesALock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		c.Node(0).Set(job, tokenOf("me"), time.Hour)
		w := watching(t, newLocker(t, c), "")
		require.Len(t, w.all(), 1)

		c.Node(0).Set(job, shaped, time.Hour)
		time.Sleep(3 * admin.DefaultInterval)
		notices := w.all()
		require.Len(t, notices, 1)
		assert.Equal(t, admin.NoticeReleased, notices[0].Kind)
	})
}

func TestWatchCountsTheLocksThatItHasNoRoomFor(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		for i := range admin.MaxWatched + 2 {
			c.Node(0).Set(fmt.Sprint("order:", i), tokenOf("me"), time.Hour)
		}
		c.Node(0).Set("session", shaped, time.Hour)
		var left atomic.Value
		w := watching(t, newLocker(t, c), "", admin.WithLeftOut(func(l admin.LeftOut) { left.Store(l) }))
		found := w.all()
		require.Len(t, found, admin.MaxWatched)
		assert.Equal(t, admin.LeftOut{OtherKeys: 1, Locks: 2}, left.Load())

		c.Node(0).Delete(found[0].Name)
		synctest.Sleep(3 * admin.DefaultInterval)
		later := w.all()
		require.Len(t, later, 2)
		assert.Equal(t, admin.NoticeFound, later[1].Kind, "it was held before")
		assert.Equal(t, admin.LeftOut{OtherKeys: 1, Locks: 1}, left.Load())
	})
}

func TestWatchNamesNoMoreReadersThanItHasRoomFor(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		const readers = admin.MaxWatchedReaders/2 + 1
		share := func(name string) {
			for range readers {
				acquired(t, l, name, redlock.WithShared(true), redlock.WithTTL(time.Hour))
			}
		}
		share("a")
		w := watching(t, l, "")
		require.Len(t, w.all()[0].Status.Readers, readers)

		time.Sleep(admin.DefaultInterval / 2) // so that no listing sees only some of the readers
		share("b")
		time.Sleep(2 * admin.DefaultInterval)
		second := w.all()[0].Status
		assert.True(t, second.ReadersIncomplete && second.Readers == nil && second.ReaderCount == readers, second)

		c.Node(0).Delete("b")
		c.Node(0).Delete("a")
		time.Sleep(2 * admin.DefaultInterval)
		share("c")
		time.Sleep(2 * admin.DefaultInterval)
		notices := w.all()
		assert.Len(t, notices[len(notices)-1].Status.Readers, readers, "there is room again")
	})
}

// The mark of either value says that its client has one node.
func TestAHolderWithOtherNodesIsAnErrorOnlyIfItIsCertainlyALock(t *testing.T) {
	const label = "user:4711"
	for value, want := range map[string]admin.Level{token.New(label, 1): admin.LevelError, "Zk3v9QpLm2Xc7RtY8uWb1B." + label: admin.LevelWarning} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.Node(0).Set(job, value, time.Hour)
			report, err := newLocker(t, c).Check(t.Context())
			require.NoError(t, err)

			i := slices.IndexFunc(report.Findings, func(f admin.Finding) bool { return f.What == "holders" })
			require.NotEqual(t, -1, i)
			assert.Equal(t, want, report.Findings[i].Level)
			assert.Equal(t, want == admin.LevelError, strings.Contains(report.Findings[i].Seen, label))
		})
	}
}

func TestALockThatIsReleasedDuringAListingIsNoOtherKey(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		acquired(t, l, job)
		c.Node(0).SetReplyDelay(10 * time.Millisecond)
		go func() {
			for c.Node(0).CountOf("SCAN") == 0 {
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Millisecond)
			c.Node(0).Delete(job)
		}()

		found, left := owners(t, l.Admin, "")
		assert.Empty(t, found)
		assert.Zero(t, left)
	})
}
