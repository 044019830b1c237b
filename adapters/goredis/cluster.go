package goredis

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/internal/base/bounded"
	"github.com/redquorum/go-redlock/internal/poolhooks"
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
		return pool.Config{}, errors.New("a cluster client with its own ClusterSlots: the servers must say where a key is; for Sentinels, use goredis.NewFailoverClient")
	case len(c.Addrs) == 0:
		return pool.Config{}, errors.New("a cluster client without addresses")
	}

	members := &members{cluster: c, access: map[string]poolhooks.Access{}}
	seed, err := members.options(c.Addrs[0])
	if err != nil {
		return pool.Config{}, err
	}

	node, spares := config(seed, c.Addrs[0], number, &members.kept), url.Values{}
	for _, addr := range c.Addrs[1:] {
		spares.Add("addr", withHost(addr))
	}
	if len(spares) > 0 {
		node.Address += "?" + spares.Encode()
	}

	node.Hooks.FailsOver = true
	if members.differ() {
		node.Hooks.Access = members.accessTo
	}
	return node, nil
}

// maxMembers bounds what is remembered of addresses that may have gone.
const maxMembers = 1000

// members finds out how a cluster client reaches each of its servers.
type members struct {
	cluster *redis.ClusterOptions
	kept    subscriptions

	mu     sync.Mutex // guards access; NewClient is not called under it
	access map[string]poolhooks.Access
}

// differ reports whether the program has a NewClient of its own, which may give each server
// another address, dialer or login.
func (m *members) differ() bool {
	own := m.cluster.NewClient
	return own != nil && reflect.ValueOf(own).Pointer() != reflect.ValueOf(redis.NewClient).Pointer()
}

// options returns the options of the client that the cluster client would make for an address.
func (m *members) options(addr string) (*redis.Options, error) {
	c := m.cluster
	o := &redis.Options{
		Network: "tcp", Addr: addr, Dialer: c.Dialer, TLSConfig: c.TLSConfig,
		DialTimeout: cmp.Or(c.DialTimeout, defaultDialTimeout), ConnMaxLifetime: c.ConnMaxLifetime,
		Username: c.Username, Password: c.Password, AuthEmptyPassword: c.AuthEmptyPassword,
		CredentialsProvider:          c.CredentialsProvider,
		CredentialsProviderContext:   c.CredentialsProviderContext,
		StreamingCredentialsProvider: c.StreamingCredentialsProvider,
	}

	if !m.differ() {
		return o, nil
	}

	// A function that returns the same client twice shares it with the program, so it must stay open.
	second := *o
	client, again := c.NewClient(o), c.NewClient(&second)
	if client == nil || again == nil {
		return nil, errors.New("the cluster client's NewClient returns nil")
	}
	if client != again {
		_, _ = client.Close(), again.Close() // They have not connected.
	}
	return client.Options(), nil
}

func (m *members) accessTo(endpoint string) poolhooks.Access {
	m.mu.Lock()
	access, known := m.access[endpoint]
	m.mu.Unlock()
	if known {
		return access
	}

	o, err := m.options(m.asListed(endpoint))
	if err != nil {
		return poolhooks.Access{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, err }}
	}
	member := pool.Config{Dial: dialer(o, endpoint)}
	setCredentials(&member, o, &m.kept)
	access = accessOf(&member, o)

	m.mu.Lock()
	defer m.mu.Unlock()
	bounded.Put(&m.access, maxMembers, endpoint, access)
	return access
}

// asListed returns an endpoint in the program's spelling, by which its NewClient may look it up.
func (m *members) asListed(endpoint string) string {
	for _, addr := range m.cluster.Addrs {
		if strings.EqualFold(withHost(addr), endpoint) {
			return addr
		}
	}
	return endpoint
}
