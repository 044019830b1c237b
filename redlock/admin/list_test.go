package admin_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// listed returns the names that a listing yields, sorted, and its errors.
func listed(t *testing.T, l client, pattern string) (names []string, errs []error) {
	t.Helper()
	for s, err := range l.List(t.Context(), pattern) {
		if err != nil {
			require.Nil(t, s)
			errs = append(errs, err)
			continue
		}
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return names, errs
}

func TestListYieldsEveryLockOnce(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		var want []string
		for i := range 100 {
			want = append(want, fmt.Sprintf("order:%03d", i))
			acquired(t, l, want[i], redlock.WithFencing(true))
		}
		acquired(t, l, "invoice")
		acquired(t, l, "redlock-check-4711")
		c.Node(2).Set("order:left behind", tokenOf("dead"), time.Minute)
		want = append(want, "order:left behind")
		synctest.Wait()
		names, errs := listed(t, l, "order:*")
		require.Empty(t, errs)
		assert.Equal(t, want, names)
		names, _ = listed(t, l, "")
		assert.Equal(t, append([]string{"invoice"}, want...), names, "no counters, and no lock of a check")
	})
}

func TestListShowsWhatInspectDoes(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c, redlock.WithKeyPrefix("lock:"))
		acquired(t, l, job, redlock.WithFencing(true))
		synctest.Wait()
		want, found := inspected(t, l), 0
		for s, err := range l.List(t.Context(), "j?b") {
			found++
			require.NoError(t, err)
			assert.EqualExportedValues(t, *want, *s)
			assert.Equal(t, want.Token(), s.Token())
		}
		require.Equal(t, 1, found)
	})
}

func TestOtherDataAreNoLocksHoweverManyThereAre(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		for i := range 3000 {
			c.Node(0).Set(fmt.Sprint("session:", i), "x", time.Hour)
		}
		acquired(t, l, job)
		names, errs := listed(t, l, "")
		require.Empty(t, errs)
		assert.Equal(t, []string{job}, names)
	})
}

func TestThePrefixStandsForItselfAndThePatternForMany(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithKeyPrefix(`*[a]?\:`))
		other := newLocker(t, c, redlock.WithKeyPrefix(`xaxx:`))
		acquired(t, l, "a*b")
		acquired(t, l, "acb")
		acquired(t, other, "adb")
		synctest.Wait()
		for pattern, want := range map[string][]string{
			"acb":     {"acb"},
			"a*b":     {"a*b", "acb"},
			`a\*b`:    {"a*b"},
			"a[c-d]b": {"acb"},
			"a":       nil,
		} {
			names, errs := listed(t, l, pattern)
			require.Empty(t, errs)
			assert.Equal(t, want, names, "%s", pattern)
		}
	})
}

func TestAListingIsCompleteWithoutAMinority(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 5)
		l := newLocker(t, c)
		acquired(t, l, job)
		c.Node(0).Stop()
		c.Node(1).SetError("NOPERM this user has no permissions to run the 'scan' command", "SCAN")
		names, errs := listed(t, l, "j*")
		assert.Equal(t, []string{job}, names)
		require.Empty(t, errs)

		c.Node(2).Stop()
		names, errs = listed(t, l, "j*")
		require.Empty(t, names)
		require.Len(t, errs, 1)
		failed := requireQuorumError(t, errs[0])
		requireOutcome(t, failed, redlock.ErrNoQuorum)
		assert.Equal(t, 3, failed.Failed)
		require.ErrorContains(t, failed, "NOPERM")
	})
}

func TestOtherDataIsNotListed(t *testing.T) {
	ours, uuid := tokenOf("me"), "0b5f1c4e-6f0c-4f6e-9d0c-1c2f2c5b8f55"
	for name, test := range map[string]struct {
		value string
		ttl   time.Duration
		nodes int // of three that have it
		want  bool
	}{
		"a lock of this library":      {ours, time.Minute, 3, true},
		"a vote of this library":      {ours, time.Minute, 1, true},
		"a lock of another library":   {uuid, time.Minute, 2, true},
		"a string with a TTL":         {uuid, time.Minute, 1, false},
		"a string without a TTL":      {uuid, 0, 3, false},
		"a counter":                   {"4711", time.Minute, 3, false},
		"a text that is too long":     {strings.Repeat("x", 257), time.Minute, 3, false},
		"a text of the longest token": {strings.Repeat("x", 256), time.Minute, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 3)
				l := newLocker(t, c)
				each(c, upTo(test.nodes), func(n *redlocktest.Node) { n.Set("key", test.value, test.ttl) })
				names, errs := listed(t, l, "*")
				require.Empty(t, errs)
				assert.Equal(t, test.want, slices.Contains(names, "key"))
			})
		})
	}
}

// This is what List cannot tell apart: a quorum of one node is no proof.
func TestOnASingleNodeACachedStringLooksLikeALock(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c)
		c.Node(0).Set("cache:user", `{"name": "ann"}`, time.Minute)
		c.Node(0).Set("cache:visits", "4711", time.Minute)
		c.Node(0).Set("setting", "a string without a TTL", 0)
		names, errs := listed(t, l, "*")
		require.Empty(t, errs)
		assert.Equal(t, []string{"cache:user"}, names)
		names, _ = listed(t, newLocker(t, c, redlock.WithKeyPrefix("lock:")), "*")
		assert.Empty(t, names, "a key prefix keeps them apart")
	})
}

// Whoever asks for one name wants to know what keeps others from locking it.
func TestAKeyThatIsAskedForByNameIsShownWhateverItHas(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(0).Set(job, "1", 0)
		names, errs := listed(t, l, job)
		require.Empty(t, errs)
		assert.Equal(t, []string{job}, names)
	})
}

func TestAListingEndsWithItsContextWithTheLockerAndWithTheLoop(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		acquired(t, l, job)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		told := 0
		for s, err := range l.List(ctx, "*") {
			told++
			require.Nil(t, s)
			require.ErrorIs(t, err, context.Canceled)
		}
		require.Equal(t, 1, told)
		for _, err := range l.List(t.Context(), "*") {
			require.NoError(t, err)
			require.NoError(t, l.Close(), "a loop keeps nobody from closing")
			break
		}
		_, errs := listed(t, l, "*")
		require.Len(t, errs, 1)
		requireOutcome(t, errs[0], redlock.ErrClosed)
		_, errs = listed(t, l, strings.Repeat("*", 2000))
		requireOutcome(t, errors.Join(errs...), redlock.ErrConfig)
	})
}
