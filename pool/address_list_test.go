package pool_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/pool"
)

func TestListsAreSplitBetweenAddressesOnly(t *testing.T) {
	t.Parallel()
	for _, want := range [][]string{
		nil,
		{"a:1", "[::1]:1", "c:1"},
		{"a;b:1"},
		{"redis+sentinel://:p,w@s:1,[::1],t/m?sentinel_password=x", "redis://a:1", "rediss+sentinel://s:1,t/n/2"},
		{"redis://a", "valkey://b:1/0", "valkeys://c?db=1"},
		{"redis://:p,w;x@a:1", "b:1", "redis://u:p@,w@c:1"},
		{"unix:///my dir/a,b;c d:1"},
		{"a:1", "unix://:p,w@/my dir/a?db=1", "unix:///b"},
	} {
		for _, separator := range []string{",", ", ", ",,", " ", ";", "\t", "\r\n"} {
			got, err := pool.SplitAddresses("\uFEFF" + strings.Join(want, separator) + separator)
			require.NoError(t, err)
			assert.Equal(t, want, got)
		}
	}
	got, err := pool.SplitAddresses("unix:///a b,c:1", "unix:///d\ne:1", "")
	require.NoError(t, err)
	assert.Equal(t, []string{"unix:///a b", "c:1", "unix:///d", "e:1"}, got)
}

func TestEmptyElementsDoNotShrinkTheListOfNodes(t *testing.T) {
	t.Parallel()
	_, err := pool.SplitAddresses("a:1", "", "")
	require.ErrorContains(t, err, "node 2: the address is empty")
}

func TestMistakesInAListAreNamedWithoutSecrets(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ list, says string }{
		{"h:6380,password=HID=,ssl=True,abortConnect=False", "rediss://:PASSWORD@"},
		{"h:6379;password=HID@HID", "connection string"},
		{"h:6379:HID", "address of h:6379: too many colons"},
		{"redis-cli -h h -p 6379 -a HID", "command line"},
		{`"a:1,b:1,c:1"`, "quotes"},
		{`'a:1,b:1,c:1'`, "quotes"},
		{`"redis://:HID@a:1"`, "quotes"},
		{`["a:1","b:1","c:1"]`, "without brackets"},
		{"redis://:HID\r@a:1", "line break"},
		{"redis://:12/HID@a:1", "%2F"},
		{"redis://:/HID@a:1", "%2F"},
		{"a:1 HID", "node 2: address: the port is missing"},
		{"a:6379/0", "a database needs"},
		{"/run/redis.sock", "unix:///path"},
		{"unix:/run/redis.sock", "unix:///path"},
		{"unix:///a,bob:HID@b:1", "no scheme"},
		{"redis://a:1/0?socket_timeout=3s&protocol=3", "remove the other"},
		{"redis://a:1/0?db=1", "twice"},
		{"rediss://:HID@a:1?ssl_cert_reqs=none", "--tls-ca"},
		{"rediss://a:1/#insecure", "--tls-ca"},
		{"redis+sentinel://:HID@s:1,t", "/MASTERNAME"},
		{"redis+sentinel://u:12/HID@s/m", "%2F"},
		{"redis+sentinel://s/m&sentinel_password=HID", "/MASTERNAME"},
		{"redis+sentinel://s/m?password=HID", "sentinel_password"},
		{"redis+sentinel://s/m?sentinel_tls=HID", "neither true nor false"},
		{"redis+sentinel://s/m?sentinel_username=HID", "needs sentinel_password"},
		{"redis+sentinel://s,S:26379/m", "twice"},
		{"redis+sentinel://s,t/m,redis+sentinel://u,t/m/1", "same Sentinel group"},
		{"redis+sentinel://s/m?sentinel_password=HID,a:1,host", "or write node 2 as a URL"},
		{"redis+sentinel://s/m?sentinel_password=HID,redis://a,host", "node 3: address: the port is missing"},
		{"redis+sentinel://s/m?sentinel_password=HID#HID'", "%23"},
		{"unix://var/redis@1/socket", "has no host"},
		{"redis://s:1?master_name=m", "Sentinel"},
		{"redis-sentinel://HID@s:1/0#m", "Sentinel"},
	} {
		_, err := pool.SplitAddresses(test.list)
		require.ErrorContains(t, err, test.says, test.list)
		assert.NotContains(t, err.Error(), "HID")
	}
}

func TestAPasswordIsNotBlamedForAnotherList(t *testing.T) {
	t.Parallel()
	_, err := pool.SplitAddresses("redis+sentinel://s/m?sentinel_password=HID", "host")
	require.ErrorContains(t, err, "node 2: address: the port is missing")
}

// Splitting drops nothing but separators, and an address that it returns is not split again.
func FuzzSplitAddresses(f *testing.F) {
	for _, s := range []string{"\uFEFFa:1; b:1\r\n", "redis://:p,w@a,b:1", "unix:///a b,c:1 unix:///d", "redis+sentinel://:p@s,t:1/m/1?sentinel_tls=1,a:1"} {
		f.Add(s)
	}
	separators := strings.NewReplacer(",", " ", ";", " ", "\uFEFF", " ")
	words := func(s string) []string { return strings.Fields(separators.Replace(s)) }
	f.Fuzz(func(t *testing.T, list string) {
		addrs, err := pool.SplitAddresses(list)
		if err != nil {
			return
		}
		assert.Equal(t, words(list), words(strings.Join(addrs, ",")))
		again, err := pool.SplitAddresses(addrs...)
		require.NoError(t, err)
		assert.Equal(t, addrs, again)
	})
}

func FuzzNoAddressOfAListVanishes(f *testing.F) {
	for _, first := range []string{"redis://a?protocol=3", "redis+cluster://a,b?pool_size=5", "unix:///a?client_name=my+app", "redis://a?conn_max_lifetime=1&max_conn_age="} {
		for separator := range uint8(4) {
			f.Add(first, separator)
		}
	}

	f.Fuzz(func(t *testing.T, first string, separator uint8) {
		if _, err := pool.ParseAddress(first); err != nil || !strings.Contains(first, "?") {
			return
		}
		const last = "redis://last:1?protocol=3"
		addrs, err := pool.SplitAddresses(first + []string{",", " ", ";", "\n"}[separator%4] + last)
		if err == nil {
			assert.Equal(t, last, addrs[len(addrs)-1])
		}
	})
}

func TestAListOfURLsWithParametersKeepsAllItsNodes(t *testing.T) {
	const list = "redis://a?protocol=3,redis://b?protocol=3 c:1"
	addrs, err := pool.SplitAddresses(list)
	require.NoError(t, err)
	assert.Equal(t, []string{"redis://a?protocol=3", "redis://b?protocol=3", "c:1"}, addrs)

	for _, one := range []string{list, "redis://a?protocol=3|b:1", "redis://a?protocol=3%2Credis%3A//b"} {
		_, err = pool.ParseAddress(one)
		require.ErrorContains(t, err, "further addresses")
	}
}
