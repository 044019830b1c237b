package redlock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// advisedForLongWork returns the times of the manual's example of work that cannot be cancelled.
func advisedForLongWork(t *testing.T) (work, ttl time.Duration) {
	t.Helper()
	work, badWork := time.ParseDuration(manual.LengthOfLongWork.Text(t) + "m")
	ttl, badTTL := time.ParseDuration(manual.TTLOfLongWork.Text(t) + "m")
	require.NoError(t, errors.Join(badWork, badTTL))
	return work, ttl
}

// A rival can get the lock as soon as its validity is over, if the clocks drift as far as they may.
func TestTheAdvisedTTLStaysValidThroughLongWorkInAnOutage(t *testing.T) {
	work, advised := advisedForLongWork(t)
	validAtTheEnd := func(ttl time.Duration) (valid bool) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			l := plainLocker(t, c, c.Addrs())
			_ = l.Do(t.Context(), "archive", func(_ context.Context, lock *redlock.Lock) error { // Its release fails in the outage.
				each(c, upTo(3), (*redlocktest.Node).Stop)
				time.Sleep(work)
				valid = lock.Validity() > 0
				return nil
			}, redlock.WithTTL(ttl))
		})
		return valid
	}

	assert.True(t, validAtTheEnd(advised))
	assert.False(t, validAtTheEnd(work), "a TTL as long as the work")
}

func TestTheAdvisedMinimumValidityRefusesATTLAsLongAsTheWork(t *testing.T) {
	work, advised := advisedForLongWork(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l := plainLocker(t, c, c.Addrs())
		idle := func(context.Context, *redlock.Lock) error { return nil }

		require.NoError(t, l.Do(t.Context(), "archive", idle, redlock.WithTTL(advised), redlock.WithMinValidity(work)))
		require.ErrorIs(t, l.Do(t.Context(), "archive", idle, redlock.WithTTL(work), redlock.WithMinValidity(work)), redlock.ErrConfig)
	})
}

func TestThePriceOfALongTTLFollowsFromTheGuards(t *testing.T) {
	_, ttl := advisedForLongWork(t)
	_, onThree := addedBy(settingsOnThree(t, "TTL="+ttl.String()), delayedRun)
	_, onOne := addedBy(settingsOf(t, []string{"TTL=" + ttl.String()}), delayedRun)

	assert.Equal(t, []time.Duration{onThree, onThree + ttl, onOne}, timesIn(t, manual.PriceOfALongTTL.Text(t)))
	assert.Contains(t, timesIn(t, manual.Locking.Text(t)), onThree)
	assert.Contains(t, timesIn(t, manual.FromOneRedis.Text(t)), onThree)
}
