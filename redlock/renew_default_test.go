package redlock_test

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

type wayToAcquire func(context.Context, *redlock.Locker, ...redlock.LockOption) (*redlock.Lock, error)

// waysToAcquire are the calls that return a lock.
var waysToAcquire = map[string]wayToAcquire{
	"Acquire": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return l.Acquire(ctx, job, opts...)
	},
	"TryAcquire": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return l.TryAcquire(ctx, job, opts...)
	},
	"AcquireAll": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return l.AcquireAll(ctx, []string{job, "other"}, opts...)
	},
	"TryAcquireAll": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return l.TryAcquireAll(ctx, []string{job, "other"}, opts...)
	},
	"a reader": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return l.Acquire(ctx, job, append(opts, redlock.WithShared(true))...)
	},
	"Resume": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		first, err := l.Acquire(ctx, job, redlock.WithAutoRenew(false))
		if err != nil {
			return nil, err
		}
		return l.Resume(ctx, first.Names(), first.Token(), opts...)
	},
	"a permit": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return semaphore.Acquire(ctx, l, job, 2, opts...)
	},
	"a try for a permit": func(ctx context.Context, l *redlock.Locker, opts ...redlock.LockOption) (*redlock.Lock, error) {
		return semaphore.TryAcquire(ctx, l, job, 2, opts...)
	},
}

func TestALockIsRenewedUnlessItsOwnCallSaysOtherwise(t *testing.T) {
	type (
		ofLocker = []redlock.Option
		ofCall   = []redlock.LockOption
	)
	ttl, on, off := redlock.WithTTL(5*time.Second), redlock.WithAutoRenew(true), redlock.WithAutoRenew(false)

	for name, test := range map[string]struct {
		locker  ofLocker
		call    ofCall
		renewed bool
	}{
		"no option":                   {renewed: true},
		"another option":              {call: ofCall{redlock.WithOwner("web1")}, renewed: true},
		"the Locker's TTL":            {locker: ofLocker{ttl}, renewed: true},
		"that and another option":     {locker: ofLocker{ttl}, call: ofCall{redlock.WithOwner("web1")}, renewed: true},
		"the call's TTL":              {call: ofCall{ttl}},
		"off in the call":             {locker: ofLocker{on}, call: ofCall{off}},
		"on before the call's TTL":    {call: ofCall{on, ttl}, renewed: true},
		"on in the Locker, and a TTL": {locker: ofLocker{on}, call: ofCall{ttl}, renewed: true},
	} {
		for way, acquire := range waysToAcquire {
			t.Run(name+"/"+way, func(t *testing.T) {
				synctest.Test(parallel(t), func(t *testing.T) {
					ctx, cancel := context.WithCancel(t.Context())
					k, err := acquire(ctx, coldLocker(t, newCluster(t, 1), test.locker...), test.call...)
					cancel()
					require.NoError(t, err)

					time.Sleep(2 * redlock.DefaultTTL)
					if err := k.Release(t.Context()); test.renewed {
						require.NoError(t, err)
					} else {
						requireOutcome(t, err, redlock.ErrLost)
					}
				})
			})
		}
	}
}

func TestCloseNamesTheRenewedLocksThatWereNeverReleased(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		var log strings.Builder
		l := coldLocker(t, newCluster(t, 1), redlock.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		for i := range 12 {
			_, err := l.Acquire(t.Context(), "order:"+strconv.Itoa(i))
			require.NoError(t, err)
		}

		released(t, acquired(t, l, "done", redlock.WithAutoRenew(true)))
		acquired(t, l, "left to expire").Done()
		go func() {
			_ = l.Do(t.Context(), "in Do", func(ctx context.Context, _ *redlock.Lock) error {
				<-ctx.Done()
				return nil
			})
		}()
		synctest.Wait()

		require.NoError(t, l.Close())
		assert.Regexp(t, `^.*level=WARN .*never released.* count=12 names="\[(order:\d+ ?){10}]"\n$`, log.String())
	})
}
