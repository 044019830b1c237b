// Package goredis makes a [redlock.Locker] from the go-redis v9 clients that a program already has.
//
//	locker, err := goredis.New([]*redis.Client{a, b, c})
//
// The name of a lock is its key. If the servers have other data, use [redlock.WithKeyPrefix].
//
// The Locker connects as the clients do: same address, dialer, TLS, credentials and database.
// Set these on the clients, because New refuses the options of [redlock.New] for them. Each client needs an Addr of
// its own, even if its Dialer ignores it: New refuses one server that is listed twice. A failover client leads to the
// master that its Sentinels name.
//
// The Locker follows a client to another server within a second, and honours its ConnMaxLifetime.
// For that it sends INFO through the client, up to twice a second while it uses locks. Close waits
// for that command, which has a timeout of one second.
//
// The Locker has its own connections. The clients' hooks, OnConnect, limits, timeouts and retries do not
// apply to them. A provider of credentials has four node timeouts ([redlock.WithNodeTimeout]). Close
// waits for one that takes no context until it returns. Close the Locker before a failover client, because that
// client finds the master. With TLS, Close may take as long as the client's DialTimeout, because go-redis does not
// cancel its dialler.
//
// A StreamingCredentialsProvider keeps one subscription for each node, also after Close.
package goredis

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"


	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// New returns a [redlock.Locker] on the servers of the clients: an odd number of independent
// masters.
//
// A server and its replicas are not independent. A failover client is one node. Clients of a Redis
// Cluster are refused.
func New[Client redis.UniversalClient](clients []Client, opts ...redlock.Option) (*redlock.Locker, error) {
	nodes := make([]pool.Config, len(clients))
	for i, client := range clients {
		var err error
		if nodes[i], err = Node(client, i+1); err != nil {
			return nil, fmt.Errorf("%w: node %d: %w", redlock.ErrConfig, i+1, err)
		}
	}
	return redlock.NewWithNodes(nodes, opts...)
}

// Node says how a client reaches its server. The number names the node in errors where the
// client does not know its address, as behind Sentinels.
func Node(client redis.UniversalClient, number int) (pool.Config, error) {
	var options *redis.Options
	var moved pool.MovedFunc
	switch c := client.(type) {
	case *redis.Client:
		if c == nil {
			return pool.Config{}, fmt.Errorf("nil client")
		}
		options, moved = c.Options(), follow(c)
	case *redis.ClusterClient:
		return pool.Config{}, fmt.Errorf("a cluster client: a lock needs independent servers, and a cluster is one system that can forget a lock in a failover; pass clients of independent servers")
	case *redis.Ring:
		return pool.Config{}, fmt.Errorf("a ring: it keeps each key on one server, and a lock needs a majority of them; pass a client for each server")
	default:
		return pool.Config{}, fmt.Errorf("a client of type %T: want *redis.Client", client)
	}
	return pool.Config{
		Address: address(options, number), Dial: dialer(options), Credentials: credentials(options),
		Moved: moved, MaxLifetime: options.ConnMaxLifetime,
	}, nil
}

// dialer is that of the client, with the keep-alive of Go's own: every 15 seconds. go-redis has five minutes, and
// repeats a command if a router has dropped the idle connection meanwhile.
func dialer(o *redis.Options) pool.DialFunc {
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := o.Dialer(ctx, o.Network, o.Addr)
		if err != nil {
			return nil, err // conn may be a nil *tls.Conn
		}
		below := conn
		if encrypted, ok := conn.(*tls.Conn); ok {
			below = encrypted.NetConn()
		}
		if tcp, ok := below.(*net.TCPConn); ok {
			_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true}) // not every system has all of it
		}
		return conn, nil
	}
}

// address returns the address of a client. It has the password, if that is always the same.
func address(o *redis.Options, number int) string {
	u := &url.URL{Scheme: "redis", Host: o.Addr, Path: "/" + strconv.Itoa(o.DB)}
	switch {
	case o.Network == "unix":
		u = &url.URL{Scheme: "unix", Path: o.Addr, RawQuery: "db=" + strconv.Itoa(o.DB)}
	case o.Addr == failoverAddr:
		u.Host = fmt.Sprintf("master-%d:6379", number)
	case strings.HasPrefix(o.Addr, ":"):
		u.Host = "localhost" + o.Addr
	}
	if o.Password != "" && credentials(o) == nil {
		u.User = url.UserPassword(o.Username, o.Password)
	}
	return u.String()
}

// credentials returns the client's provider, in the order in which go-redis looks for it; nil without one.
func credentials(o *redis.Options) pool.CredentialsFunc {
	switch {
	case o.StreamingCredentialsProvider != nil:
		return (&subscription{provider: o.StreamingCredentialsProvider}).credentials
	case o.CredentialsProviderContext != nil:
		return o.CredentialsProviderContext
	case o.CredentialsProvider != nil:
		return func(context.Context) (user, password string, err error) {
			user, password = o.CredentialsProvider()
			return user, password, nil
		}
	}
	return nil
}

// subscription lasts from one connection to the next: a provider without any stops to renew its credentials.
type subscription struct {
	provider auth.StreamingCredentialsProvider
	mu       sync.Mutex // guards end
	end      auth.UnsubscribeFunc
}

func (s *subscription) credentials(context.Context) (user, password string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, end, err := s.provider.Subscribe(&listener{})
	if err != nil {
		return "", "", err
	}
	if s.end != nil {
		_ = s.end() // the new credentials are good
	}
	s.end = end
	user, password = now.BasicAuth()
	return user, password, nil
}

// listener is for credentials that change while a connection is open. The node closes it when
// they expire, and the next one gets new ones.
type listener struct{ _ byte } // not empty, or providers could not tell two of them apart

func (*listener) OnNext(auth.Credentials) {}
func (*listener) OnError(error)           {}
