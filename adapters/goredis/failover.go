package goredis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/adapters/internal/compat"
	"github.com/redquorum/go-redlock/internal/poolhooks"
	"github.com/redquorum/go-redlock/pool"
)

// NewFailoverClient returns a failover client of go-redis that remembers its options. A Locker that
// is made of it asks the Sentinels itself, as with a redis+sentinel:// URL, and believes a majority
// of them. A plain failover client believes one Sentinel, which may be hung or out of date, so prefer
// this one.
//
// The Locker takes these options: MasterName, SentinelAddrs, the logins of the master and the
// Sentinels, the providers of credentials, DB, Dialer, DialTimeout, TLSConfig and ConnMaxLifetime.
// As in go-redis, TLSConfig applies to the master and the Sentinels, unless there is a Dialer.
// [New] and [Node] refuse options that cannot work for locks, such as ReplicaOnly.
//
// The client is yours to use and to close; the Locker sends nothing through it. With RouteByLatency
// or RouteRandomly it is that of [redis.NewFailoverClusterClient], and locks still go to the master.
// It is no *redis.Client, so a program that needs one makes that of the same options.
// NewFailoverClient panics if options is nil.
func NewFailoverClient(options *redis.FailoverOptions) redis.UniversalClient {
	if options == nil {
		panic("goredis: NewFailoverClient with nil options")
	}

	c := &failoverClient{options: *options}
	c.options.SentinelAddrs = slices.Clone(options.SentinelAddrs)
	if options.RouteByLatency || options.RouteRandomly {
		c.UniversalClient = redis.NewFailoverClusterClient(options)
	} else {
		c.UniversalClient = redis.NewFailoverClient(options)
	}
	return c
}

// failoverClient keeps the options, which a client of go-redis does not reveal.
type failoverClient struct {
	redis.UniversalClient
	options redis.FailoverOptions
}

// Format keeps fmt from printing the passwords in the options.
func (c *failoverClient) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "Redis<%s db:%d>", failoverAddr, c.options.DB)
}

// failoverNode returns the node whose master the Sentinels of the options name.
func failoverNode(f *redis.FailoverOptions) (pool.Config, error) {
	switch {
	case f.ReplicaOnly:
		return pool.Config{}, errors.New("failover options with ReplicaOnly: only the master grants locks")
	case f.MasterName == "":
		return pool.Config{}, errors.New("failover options without a MasterName")
	case strings.ContainsAny(f.MasterName, "/@&=,; "):
		return pool.Config{}, errors.New("failover options with a space or one of /@&=,; in the MasterName")
	case len(f.SentinelAddrs) == 0:
		return pool.Config{}, errors.New("failover options without SentinelAddrs")
	}

	listed, err := listedSentinels(f.SentinelAddrs)
	if err != nil {
		return pool.Config{}, err
	}

	master := masterOptions(f, listed)
	node := pool.Config{Dial: dialer(master, ""), MaxLifetime: f.ConnMaxLifetime}
	if f.Dialer == nil { // A Dialer does its own TLS.
		node.TLS = f.TLSConfig
	}
	setCredentials(&node, master, &subscriptions{})
	node.Address = sentinelURL(f, listed, &node)

	allowEmptyPassword(&node, master)
	if f.SentinelAuthEmptyPassword {
		access := poolhooks.Access{
			Dial: node.Dial, User: f.SentinelUsername, Password: compat.NewSecret(f.SentinelPassword), AuthEmptyPassword: true,
		}
		node.Hooks.SentinelAccess = func(string) poolhooks.Access { return access }
	}
	return node, nil
}

// listedSentinels maps the endpoint of each Sentinel to the program's spelling of it, by which its
// Dialer may look it up.
func listedSentinels(addrs []string) (map[string]string, error) {
	listed := make(map[string]string, len(addrs))
	for i, addr := range addrs {
		a, err := pool.ParseAddress(withHost(addr))
		if err != nil || strings.Contains(addr, "://") {
			// The error does not repeat the address, which may be a URL with a password.
			return nil, fmt.Errorf("failover options: SentinelAddrs[%d] is not host:port", i)
		}
		listed[a.Endpoint] = addr
	}
	return listed, nil
}

// masterOptions returns the options of a client for the master. Its dialer reaches the Sentinels, too.
func masterOptions(f *redis.FailoverOptions, listed map[string]string) *redis.Options {
	dial := f.Dialer
	if dial == nil {
		dial = defaultDialer(f.DialTimeout, nil)
	}

	return &redis.Options{
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if spelling, ok := listed[addr]; ok {
				addr = spelling
			}
			return dial(ctx, network, addr)
		},
		Username: f.Username, Password: f.Password, AuthEmptyPassword: f.AuthEmptyPassword,
		CredentialsProvider:          f.CredentialsProvider,
		CredentialsProviderContext:   f.CredentialsProviderContext,
		StreamingCredentialsProvider: f.StreamingCredentialsProvider,
	}
}

// sentinelURL returns the address of node, whose TLS and provider of credentials must be set.
func sentinelURL(f *redis.FailoverOptions, listed map[string]string, node *pool.Config) string {
	scheme, login, query := "redis", "", url.Values{}
	if node.TLS != nil {
		scheme = "rediss"
	}
	if f.Password != "" && node.Credentials == nil {
		login = url.UserPassword(f.Username, f.Password).String() + "@"
	}

	if f.SentinelPassword != "" {
		query.Set("sentinel_username", f.SentinelUsername)
		query.Set("sentinel_password", f.SentinelPassword)
	}

	hosts := strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(listed)), ","), "%", "%25")
	return fmt.Sprintf("%s+sentinel://%s%s/%s/%d?%s", scheme, login, hosts, url.PathEscape(f.MasterName), f.DB, query.Encode())
}
