package pool_test

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/pool"
)

func TestAddressesAreRead(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]struct {
		address  pool.Address
		password string
		name     string
	}{
		"localhost:6379":                 {pool.Address{Network: "tcp", Endpoint: "localhost:6379"}, "", "localhost:6379"},
		"LocalHost:06379":                {pool.Address{Network: "tcp", Endpoint: "localhost:6379"}, "", "localhost:6379"},
		"10.0.0.1:1":                     {pool.Address{Network: "tcp", Endpoint: "10.0.0.1:1"}, "", "10.0.0.1:1"},
		"[::1]:6379":                     {pool.Address{Network: "tcp", Endpoint: "[::1]:6379"}, "", "[::1]:6379"},
		"[FE80::1%Eth0]:6379":            {pool.Address{Network: "tcp", Endpoint: "[fe80::1%Eth0]:6379"}, "", "[fe80::1%Eth0]:6379"},
		"redis://host":                   {pool.Address{Network: "tcp", Endpoint: "host:6379"}, "", "host:6379"},
		"REDIS://host:7000/":             {pool.Address{Network: "tcp", Endpoint: "host:7000"}, "", "host:7000"},
		"redis://[::1]":                  {pool.Address{Network: "tcp", Endpoint: "[::1]:6379"}, "", "[::1]:6379"},
		"valkey://host?db=3":             {pool.Address{Network: "tcp", Endpoint: "host:6379", Database: 3}, "", "redis://host:6379/3"},
		"valkeys://host":                 {pool.Address{Network: "tcp", Endpoint: "host:6379", TLS: true}, "", "rediss://host:6379"},
		"redis://host/3":                 {pool.Address{Network: "tcp", Endpoint: "host:6379", Database: 3}, "", "redis://host:6379/3"},
		"redis://secret@host":            {pool.Address{Network: "tcp", Endpoint: "host:6379"}, "secret", "redis://host:6379"},
		"redis://:secret@host":           {pool.Address{Network: "tcp", Endpoint: "host:6379"}, "secret", "redis://host:6379"},
		"redis://bob:secret@host:1/2":    {pool.Address{Network: "tcp", Endpoint: "host:1", User: "bob", Database: 2}, "secret", "redis://bob@host:1/2"},
		"redis://b%40b:p%2F%23%3A@host":  {pool.Address{Network: "tcp", Endpoint: "host:6379", User: "b@b"}, "p/#:", "redis://b%40b@host:6379"},
		"redis://:@host":                 {pool.Address{Network: "tcp", Endpoint: "host:6379"}, "", "host:6379"},
		"rediss://host":                  {pool.Address{Network: "tcp", Endpoint: "host:6379", TLS: true}, "", "rediss://host:6379"},
		"rediss://bob:secret@[::1]:1/2":  {pool.Address{Network: "tcp", Endpoint: "[::1]:1", User: "bob", Database: 2, TLS: true}, "secret", "rediss://bob@[::1]:1/2"},
		"rediss://[fe80::1%25eth0]":      {pool.Address{Network: "tcp", Endpoint: "[fe80::1%eth0]:6379", TLS: true}, "", "rediss://[fe80::1%25eth0]:6379"},
		"unix:///run/redis.sock":         {pool.Address{Network: "unix", Endpoint: "/run/redis.sock"}, "", "unix:///run/redis.sock"},
		"unix:///run/A%20b@c.sock?db=5":  {pool.Address{Network: "unix", Endpoint: "/run/A b@c.sock", Database: 5}, "", "unix:///run/A%20b@c.sock?db=5"},
		"unix://bob:secret@/r.sock?db=1": {pool.Address{Network: "unix", Endpoint: "/r.sock", User: "bob", Database: 1}, "secret", "unix://bob@/r.sock?db=1"},
		"unix://secret@/r.sock":          {pool.Address{Network: "unix", Endpoint: "/r.sock"}, "secret", "unix:///r.sock"},
	} {
		got, err := pool.ParseAddress(text)
		require.NoError(t, err, text)
		assert.Equal(t, want.name, got.String(), text)
		assert.EqualExportedValues(t, want.address, got, text)
		assert.Equal(t, want.password, got.Password(), text)
	}
}

func TestBadAddressesAreNamedWithoutTheirSecrets(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"",
		"host",
		":6379",
		"host:",
		"host:0",
		"host:65536",
		"host:+1",
		"::1:6379",
		"a b:1",
		"http://host",
		"redis://",
		"redis://host:x",
		"redis://host/x",
		"redis://host/-1",
		"redis://host/1/2",
		"redis://host/65536",
		"redis://host]",
		"redis:///1",
		"unix://",
		"unix:///",
		"unix://host/path",
		"unix:///path?db=x",
		"unix:///path?db=1&db=2",
		"redis://bob:@host",
		"bob:HIDDEN@host:6379",
		"HIDDEN@host:6379",
		"redis://:HIDDEN@",
		"redis://:HIDDEN@host:x",
		"redis://:HID%ZZDEN@host",
		"redis://:HIDDEN\n@host",
		"redis://:HID/HIDDEN@host",
		"redis://u:1/HIDDEN@host",
		"redis://u:99999999/H@host",
		"redis://:HID?HIDDEN@host",
		"redis://:HID#HIDDEN@host",
		"redis://u:1?HIDDEN@host",
		"redis://:a@HIDDEN@host/x",
		"mysql://:HIDDEN@host",
		"a:HIDDEN://x@host",
		"bob:HIDDEN@redis://host",
		// As other clients write them.
		"redis://host?password=HIDDEN",
		"redis://host/0?password=HID@HIDDEN",
		"unix:///run/r.sock?password=HIDDEN",
		"host:6379,password=HIDDEN,ssl=False",
		"redis://bob:HIDDEN@host?db=x",
		"unix://:HIDDEN@/run/r.sock?db=HIDDEN",
	} {
		_, err := pool.ParseAddress(text)
		if assert.Error(t, err, text) {
			assert.Regexp(t, `^address( of host:\d+)?: `, err.Error())
			assert.NotContains(t, err.Error(), "HID", text)
			assert.NotContains(t, err.Error(), "99999999", text)
			assert.NotContains(t, err.Error(), "\n")
		}
	}
}

func TestAnAddressWithoutEncryptionIsNotEncryptedSilently(t *testing.T) {
	t.Parallel()
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	_, err := pool.New(pool.Config{Address: "redis://:HIDDEN@host", TLS: config})
	require.ErrorContains(t, err, `"redis://host:6379"`)
	assert.NotContains(t, err.Error(), "HIDDEN")
	for _, address := range []string{"host:6379", "rediss://host", "unix:///r.sock"} {
		p, err := pool.New(pool.Config{Address: address, TLS: config})
		require.NoError(t, err, address)
		require.NoError(t, p.Close())
	}
}

func TestAPoolNamesItsNodeWithoutThePassword(t *testing.T) {
	t.Parallel()
	p, err := pool.New(pool.Config{Address: "rediss://bob:HIDDEN@host/3"})
	require.NoError(t, err)
	assert.Equal(t, "rediss://bob@host:6379/3", p.Name())
	assert.Equal(t, "tcp:host:6379", p.Endpoint())
	require.NoError(t, p.Close())
}

func FuzzParseAddress(f *testing.F) {
	for _, s := range []string{
		"localhost:6379", "[::1]:6379", "redis://bob:sesame-open@host:1/2", "rediss://sesame-open@[fe80::1%25eth0]",
		"unix://:sesame-open@/run/r.sock?db=1", "redis://bob:sesame/open@host", "unix:////x", "redis://ho%20st",
		"rediss://[fe80::1%25é]", "redis://x@[::1%25é]", "rediss://é", "unix:///r.sock A=b",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		a, err := pool.ParseAddress(s)
		if err != nil {
			return
		}
		name := a.String()
		again, err := pool.ParseAddress(name)
		require.NoError(t, err, name)
		if a.Network == "unix" {
			a.Endpoint = secret.WithoutAssignment(a.Endpoint)
		}
		assert.Equal(t, a.Endpoint, again.Endpoint)
		assert.Equal(t, a.Network, again.Network)
		assert.Equal(t, a.Database, again.Database)
		assert.Equal(t, a.TLS, again.TLS)
		if strings.Contains(a.Password(), "sesame-open") && !strings.Contains(a.Endpoint+" "+a.User, "sesame-open") {
			assert.NotContains(t, name, "sesame-open")
		}
	})
}

// Whatever is wrong with an address, and wherever, its error does not show
// the password.
func FuzzAddressErrors(f *testing.F) {
	// The password is start + "sesame" + end, so that nothing else in the error looks like it.
	f.Add("redis://", "bob:", "s/", "/s", "host:1/x", true)
	f.Add("redis://", "1:", "2?", "", "host", false)
	f.Add("", "", "", "", "host", true)
	f.Fuzz(func(t *testing.T, scheme, user, start, end, rest string, query bool) {
		password := start + "sesame" + end
		s := scheme + user + password + "@" + rest
		if query {
			s = scheme + rest + "?password=" + password
		}
		if strings.Contains(password, "://") || strings.ContainsAny(scheme+user+rest, "@?#,") ||
			strings.Contains(scheme+user+rest, "sesame") || strings.Count(scheme, "://") > 1 {
			return
		}
		if _, err := pool.ParseAddress(s); err != nil {
			assert.NotContains(t, err.Error(), "sesame")
		}
	})
}

func TestEveryPartOfAnAddressHasALimitAndAShortRefusal(t *testing.T) {
	letters := func(n int) string { return strings.Repeat("a", n) }
	hosts := func(separator string) func(int) string {
		return func(n int) string {
			all := make([]string, n)
			for i := range all {
				all[i] = fmt.Sprintf("host%d:1", i)
			}
			return strings.Join(all, separator)
		}
	}
	for _, test := range []struct {
		form  string
		part  func(n int) string
		limit int
	}{
		{"%s:1", letters, 1024},
		{"redis://%s", letters, 1024},
		{"redis://%s:pw@a", letters, 1024},
		{"redis://:%s@a", letters, 1<<20 - len("redis://:@a")},
		{"unix:///%s", letters, 1023},
		{"redis+sentinel://a,%s/m", letters, 1024},
		{"redis+sentinel://a/%s", letters, 1024},
		{"redis+sentinel://a/m?sentinel_password=pw&sentinel_username=%s", letters, 1024},
		{"redis+sentinel://%s/m", hosts(","), 256},
		{"redis+cluster://a,%s", letters, 1024},
		{"redis+cluster://%s", hosts(","), 1000},
		{"redis://%s", hosts("&addr="), 1000},
		{"%s", hosts(","), 256},
	} {
		address := func(n int) string { return strings.Replace(fmt.Sprintf(test.form, test.part(n)), "&addr", "?addr", 1) }
		_, err := pool.SplitAddresses(address(test.limit))
		require.NoError(t, err, test.form)
		_, err = pool.SplitAddresses(address(test.limit + 1))
		require.Error(t, err, test.form)
		assert.Less(t, len(err.Error()), 200, test.form)
		_, err = pool.ParseAddress(address(test.limit + 1))
		require.Error(t, err, test.form)
	}
}

func TestTheParametersOfGoRedisAreIgnoredOrRefused(t *testing.T) {
	for _, base := range []string{"redis://a:1/2?", "unix:///a?db=2&", "rediss+cluster://a,b?", "redis+sentinel://a,b/m?"} {
		plain, err := pool.ParseAddress(base)
		require.NoError(t, err)

		for _, query := range []string{"protocol=3", "dial_timeout=3&read_timeout=6s&max_retries=2", "skip_verify=false", "conn_max_lifetime=-1"} {
			a, err := pool.ParseAddress(base + query)
			require.NoError(t, err, base+query)
			assert.Equal(t, plain.String(), a.String())
		}

		for query, cause := range map[string]string{
			"skip_verify=true": "--tls-ca", "skip_verify=false&skip_verify=true": "--tls-ca", "master_name=m": "redis+sentinel",
			"replica_only=1": "only a master", "password=sesame": "user:password@", "password=0": "user:password@",
			"conn_max_lifetime=sesame": "conn_max_lifetime", "sesame=1": "parameters of go-redis",
		} {
			_, err := pool.ParseAddress(base + query)
			require.ErrorContains(t, err, cause, base+query)
			assert.NotContains(t, err.Error(), "sesame")
		}
	}
}
