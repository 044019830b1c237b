package goredis

import (
	"cmp"
	"errors"
	"net/url"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/pool"
)

// defaultDialTimeout is that of go-redis.
const defaultDialTimeout = 5 * time.Second

// clusterNode says how a cluster client reaches its servers.
func clusterNode(client *redis.ClusterClient, number int) (pool.Config, error) {
	if client == nil {
		return pool.Config{}, errors.New("nil client")
	}
	c := client.Options()
	switch {
	case c.ClusterSlots != nil:
		return pool.Config{}, errors.New("a cluster client with its own ClusterSlots: the servers must say where a key is; for Sentinels, use NewFailoverClient")
	case len(c.Addrs) == 0:
		return pool.Config{}, errors.New("a cluster client without addresses")
	}
	o := &redis.Options{
		Network: "tcp", Addr: c.Addrs[0], Dialer: c.Dialer, TLSConfig: c.TLSConfig,
		DialTimeout: cmp.Or(c.DialTimeout, defaultDialTimeout), ConnMaxLifetime: c.ConnMaxLifetime,
		Username: c.Username, Password: c.Password,
		CredentialsProvider:          c.CredentialsProvider,
		CredentialsProviderContext:   c.CredentialsProviderContext,
		StreamingCredentialsProvider: c.StreamingCredentialsProvider,
	}
	if o.Dialer == nil {
		o.Dialer = redis.NewDialer(o)
	}
	node, spares := config(o, number), url.Values{}
	for _, addr := range c.Addrs[1:] {
		spares.Add("addr", withHost(addr))
	}
	if len(spares) > 0 {
		node.Address += "?" + spares.Encode()
	}
	return node, nil
}
