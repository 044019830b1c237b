package accident

import (
	"context"
	"net/netip"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// A Site is what a client is configured with: one address, or those of Sentinels or cluster members.
type Site struct {
	Setup Setup
	Addrs []string
	Dial  pool.DialFunc // nil unless the network can be cut

	// Only the setup GuardedCluster has these.
	KeyPrefix string
	Source    netip.Addr // A client in another process must connect from here for cuts to apply to it.

	nearest int // indexes Addrs
}

// URL returns the site as one node of a Locker.
func (s Site) URL() string {
	addr := strings.Join(s.Addrs, ",")
	switch {
	case s.Setup == Sentinels:
		addr = "redis+sentinel://" + addr + "/" + MasterName
	case s.Setup.isCluster() && len(s.Addrs) > 1: // A single member is given as any other server is.
		addr = "redis+cluster://" + addr
	}
	return addr
}

// Locker returns a Locker for the site.
func (s Site) Locker(opts ...redlock.Option) (*redlock.Locker, error) {
	opts = append([]redlock.Option{redlock.WithKeyPrefix(s.KeyPrefix)}, opts...)
	if s.Dial != nil {
		opts = append([]redlock.Option{redlock.WithDialer(s.Dial)}, opts...)
	}
	return redlock.New([]string{s.URL()}, opts...)
}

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

// OneAddress returns the library with clients that are given only the nearest Sentinel or cluster
// member, as with a sidecar. The holder's is not that of its rivals.
func OneAddress(open Library) Library {
	return func(site Site, ttl time.Duration) (*Client, error) {
		site.Addrs, site.nearest = []string{site.Addrs[site.nearest]}, 0
		return open(site, ttl)
	}
}

// Redlock returns this library, with fencing and the given options. It has the default guard unless
// an option says otherwise.
func Redlock(opts ...redlock.Option) Library {
	return func(site Site, ttl time.Duration) (*Client, error) {
		base := []redlock.Option{redlock.WithTTL(ttl), redlock.WithAutoRenew(true), redlock.WithFencing(true)}
		locker, err := site.Locker(append(base, opts...)...)
		if err != nil {
			return nil, err
		}
		try := func(ctx context.Context, name string) (*Hold, error) {
			lock, err := locker.TryAcquire(ctx, name)
			if err != nil {
				return nil, err
			}
			lock.Done() // As a program does that stops its work when the lock is lost.
			return &Hold{
				Held:    func() bool { return lock.Validity() > 0 },
				Release: func() { _ = lock.Release(context.WithoutCancel(ctx)) },
				Fence:   lock.FencingToken(),
			}, nil
		}
		return &Client{try, func() { _ = locker.Close() }}, nil
	}
}
