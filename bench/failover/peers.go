package main

import (
	"context"
	"errors"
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
