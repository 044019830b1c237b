package accident

import (
	"context"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// A Library opens a Client whose locks have the given TTL and are renewed until they are released.
type Library func(site Site, ttl time.Duration) (*Client, error)

// A Client stands for a process: it shares no connection and no memory of the servers with others.
type Client struct {
	Try   func(ctx context.Context, name string) (*Hold, error)
	Close func()
}

// A Hold is a lock that was granted.
type Hold struct {
	Held    func() bool // what the holder believes; once false, it stays so
	Release func()
	Fence   uint64 // 0 if the library has no fencing numbers
}

// Redlock returns this library, with fencing and the given options.
func Redlock(opts ...redlock.Option) Library {
	return func(site Site, ttl time.Duration) (*Client, error) {
		addr := strings.Join(site.Addrs, ",")
		if site.Setup == Sentinels {
			addr = "redis+sentinel://" + addr + "/" + MasterName
		}
		base := []redlock.Option{redlock.WithTTL(ttl), redlock.WithAutoRenew(true), redlock.WithFencing(true)}
		locker, err := redlock.New([]string{addr}, append(base, opts...)...)
		if err != nil {
			return nil, err
		}
		try := func(ctx context.Context, name string) (*Hold, error) {
			lock, err := locker.TryAcquire(ctx, name)
			if err != nil {
				return nil, err
			}
			return &Hold{
				Held:    func() bool { return lock.Validity() > 0 },
				Release: func() { _ = lock.Release(context.WithoutCancel(ctx)) },
				Fence:   lock.FencingToken(),
			}, nil
		}
		return &Client{try, func() { _ = locker.Close() }}, nil
	}
}
