package redsync

import (
	"context"
	"net"

	"github.com/redquorum/go-redlock/adapters/redsync/redis"
	"github.com/redquorum/go-redlock/pool"
)

// A follower asks a program's own Pool again for each connection, because the Pool may have another
// password or client by then.
type follower struct {
	pool   redis.Pool
	number int
	first  reach
}

// A reach is a result of Pool.Node, with its address parsed.
type reach struct {
	config  pool.Config
	address pool.Address
}

// following returns config, which p has just returned, with functions that follow p.
func following(p redis.Pool, number int, config pool.Config) pool.Config {
	address, err := pool.ParseAddress(config.Address)
	if err != nil {
		return config // The Locker reports the error.
	}

	f := &follower{p, number, reach{config, address}}
	if config.NextCredentials == nil { // A streaming provider would gain a subscription with each call.
		config.Credentials = f.credentials
	}
	if config.Dial != nil {
		config.Dial = f.dial
	}
	if config.Moved != nil {
		config.Moved = f.moved
	}
	return config
}

// current returns what the Pool says now, or what it said first if the Locker cannot follow.
func (f *follower) current() (reach, error) {
	config, err := f.pool.Node(f.number)
	if err != nil {
		return reach{}, err
	}
	address, err := pool.ParseAddress(config.Address)
	if err != nil {
		return reach{}, err
	}

	if now := (reach{config, address}); f.first.canBecome(now) {
		return now, nil
	}
	return f.first, nil
}

// canBecome reports whether a Locker that was made for r can connect as next says.
func (r reach) canBecome(next reach) bool {
	sameFunctions := (r.config.Dial == nil) == (next.config.Dial == nil) &&
		(r.config.Moved == nil) == (next.config.Moved == nil) &&
		(r.config.NextCredentials == nil) == (next.config.NextCredentials == nil)
	sameKeys := r.address.Database == next.address.Database && r.address.MasterName == next.address.MasterName
	// Only Moved tells the Locker to leave a working connection for another server.
	canMove := r.config.Dial != nil && r.config.Moved != nil
	return sameFunctions && sameKeys && (canMove || r.address.Endpoint == next.address.Endpoint)
}

func (f *follower) credentials(ctx context.Context) (user, password string, err error) {
	now, err := f.current()
	switch {
	case err != nil:
		return "", "", err
	case now.config.Credentials != nil:
		return now.config.Credentials(ctx)
	}
	return now.address.User, now.address.Password(), nil
}

func (f *follower) dial(ctx context.Context, network, endpoint string) (net.Conn, error) {
	now, err := f.current()
	if err != nil {
		return nil, err
	}
	if endpoint == f.first.address.Endpoint { // Any other is a member of a cluster or a Sentinel group.
		network, endpoint = now.address.Network, now.address.Endpoint
	}
	return now.config.Dial(ctx, network, endpoint)
}

func (f *follower) moved(ctx context.Context, server pool.Identity, remote net.Addr) bool {
	now, err := f.current()
	return err == nil && now.config.Moved(ctx, server, remote)
}
