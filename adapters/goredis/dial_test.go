package goredis_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/adapters/goredis"
	"github.com/redquorum/go-redlock/internal/testkit/nameserver"
)

func TestTheDefaultDialerDoesNotWaitForALookupThatHangs(t *testing.T) {
	nameserver.Stuck(t)
	for name, connect := range map[string]func(addr string) redis.UniversalClient{
		"a server": func(addr string) redis.UniversalClient { return redis.NewClient(&redis.Options{Addr: addr}) },
		"TLS": func(addr string) redis.UniversalClient {
			return redis.NewClient(&redis.Options{Addr: addr, TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12}})
		},
		"a cluster": func(addr string) redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
		},
		"Sentinels": func(addr string) redis.UniversalClient {
			return goredis.NewFailoverClient(&redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{addr}})
		},
	} {
		addr, reached := nameserver.Listen(t)
		client := connect(addr)
		l, err := goredis.New([]redis.UniversalClient{client})
		require.NoError(t, err)
		_, err = l.Acquire(reached, "job")
		require.NoError(t, l.Close())
		require.NoError(t, client.Close())
		require.ErrorIs(t, err, context.Canceled, name)
	}
}

// The dialer has the code of the default one, but other options.
func TestADialerOfGoRedisKeepsItsOwnTLSSettings(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	greeted, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{MinVersion: tls.VersionTLS12, VerifyConnection: func(tls.ConnectionState) error { cancel(); return nil }}
	server.StartTLS()
	defer server.Close()
	trusted := x509.NewCertPool()
	trusted.AddCert(server.Certificate())
	encrypted := redis.NewClient(&redis.Options{TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted}})
	defer encrypted.Close()

	client := redis.NewClient(&redis.Options{Addr: server.Listener.Addr().String(), Dialer: encrypted.Options().Dialer})
	defer client.Close()
	l, err := goredis.New([]redis.UniversalClient{client})
	require.NoError(t, err)
	_, err = l.Acquire(greeted, "job")
	require.NoError(t, l.Close())
	require.ErrorIs(t, err, context.Canceled)
}
