package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncgoredis "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/redlock"
)

func goRedis(site accident.Site) goredis.UniversalClient {
	options := &goredis.UniversalOptions{Addrs: site.Addrs, ReadTimeout: redlock.DefaultNodeTimeout}
	if site.Setup == accident.Sentinels {
		options.MasterName = accident.MasterName
	}
	return goredis.NewUniversalClient(options)
}

// renewed keeps a lock as a careful user does whose library leaves that to them: it renews after each
// third of the TTL, and gives the lock up at the first failure or when it runs out.
func renewed(ctx context.Context, began time.Time, ttl time.Duration, renew, release func(context.Context) error) *accident.Hold {
	held, lose := context.WithCancel(ctx)
	expiry := time.AfterFunc(ttl-time.Since(began), lose)
	go func() {
		defer expiry.Stop()
		defer lose()
		for {
			select {
			case <-held.Done():
				return
			case at := <-time.After(ttl / 3):
				if renew(held) != nil {
					return
				}
				expiry.Reset(ttl - time.Since(at))
			}
		}
	}()
	return &accident.Hold{
		Held:    func() bool { return held.Err() == nil },
		Release: func() { lose(); _ = release(ctx) },
	}
}

func orRefused(call func(context.Context) (bool, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		if ok, err := call(ctx); !ok {
			return errors.Join(errors.New("refused"), err)
		}
		return nil
	}
}

func openRedsync(site accident.Site, ttl time.Duration) (*accident.Client, error) {
	client := goRedis(site)
	locker := redsync.New(redsyncgoredis.NewPool(client))
	try := func(ctx context.Context, name string) (*accident.Hold, error) {
		m, began := locker.NewMutex(name, redsync.WithExpiry(ttl)), time.Now()
		if err := m.TryLockContext(ctx); err != nil {
			return nil, err
		}
		return renewed(ctx, began, ttl, orRefused(m.ExtendContext), orRefused(m.UnlockContext)), nil
	}
	return &accident.Client{Try: try, Close: func() { _ = client.Close() }}, nil
}

// openPatientRedsync differs from openRedsync in that go-redis keeps its default timeouts, and a
// failed renewal is retried.
func openPatientRedsync(site accident.Site, ttl time.Duration) (*accident.Client, error) {
	// go-redis reorders the addresses, which other clients share.
	options := &goredis.UniversalOptions{Addrs: slices.Clone(site.Addrs), Dialer: site.Dial}
	if site.Setup == accident.Sentinels {
		options.MasterName = accident.MasterName
	}
	client := goredis.NewUniversalClient(options)
	locker := redsync.New(redsyncgoredis.NewPool(client))
	try := func(ctx context.Context, name string) (*accident.Hold, error) {
		m := locker.NewMutex(site.KeyPrefix+name, redsync.WithExpiry(ttl))
		if err := m.TryLockContext(ctx); err != nil {
			return nil, err
		}
		return renewedUntilDeadline(ctx, m, ttl), nil
	}
	return &accident.Client{Try: try, Close: func() { _ = client.Close() }}, nil
}

// renewedUntilDeadline renews m after each third of the TTL, and gives it up only when it runs out.
func renewedUntilDeadline(ctx context.Context, m *redsync.Mutex, ttl time.Duration) *accident.Hold {
	const retryDelay = 250 * time.Millisecond
	held, lose := context.WithCancel(ctx)
	expiry, ticker := time.AfterFunc(time.Until(m.Until()), lose), time.NewTicker(ttl/3)
	var renewer sync.WaitGroup
	renewer.Go(func() {
		defer expiry.Stop()
		defer ticker.Stop()
		for next := ticker.C; ; {
			select {
			case <-held.Done():
				return
			case <-next:
			}
			if ok, _ := m.ExtendContext(held); ok {
				expiry.Reset(time.Until(m.Until()))
				next = ticker.C
			} else {
				next = time.After(retryDelay)
			}
		}
	})
	return &accident.Hold{
		Held:    func() bool { return held.Err() == nil },
		Release: func() { lose(); renewer.Wait(); _, _ = m.UnlockContext(ctx) },
	}
}

func openRedislock(site accident.Site, ttl time.Duration) (*accident.Client, error) {
	client := goRedis(site)
	try := func(ctx context.Context, name string) (*accident.Hold, error) {
		began := time.Now()
		lock, err := redislock.Obtain(ctx, client, name, ttl, nil)
		if err != nil {
			return nil, err
		}
		return renewed(ctx, began, ttl, func(ctx context.Context) error { return lock.Refresh(ctx, ttl, nil) }, lock.Release), nil
	}
	return &accident.Client{Try: try, Close: func() { _ = client.Close() }}, nil
}

func openRueidislock(site accident.Site, ttl time.Duration) (*accident.Client, error) {
	client := rueidis.ClientOption{InitAddress: site.Addrs}
	if site.Setup == accident.Sentinels {
		client.Sentinel.MasterSet = accident.MasterName
	}
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: client, KeyValidity: ttl, KeyMajority: 1, NoLoopTracking: true, TryNextAfter: redlock.DefaultNodeTimeout,
	})
	if err != nil {
		return nil, err
	}
	try := func(ctx context.Context, name string) (*accident.Hold, error) {
		held, release, err := locker.TryWithContext(ctx, name)
		if err != nil {
			return nil, err
		}
		return &accident.Hold{Held: func() bool { return held.Err() == nil }, Release: release}, nil
	}
	return &accident.Client{Try: try, Close: locker.Close}, nil
}
