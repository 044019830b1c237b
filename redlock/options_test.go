package redlock_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// refused checks that err is ErrConfig and says all of this.
func refused(t *testing.T, err error, says ...string) {
	t.Helper()
	requireShape(t, err)
	requireOutcome(t, err, redlock.ErrConfig)
	for _, text := range says {
		require.ErrorContains(t, err, text)
	}
}

var threeNodes = []string{"redis1:6379", "redis2:6379", "redis3:6379"}

func TestLockOptionsThatMakeNoSenseAreRefused(t *testing.T) {
	tests := []struct {
		opts []redlock.LockOption
		says []string
	}{
		{[]redlock.LockOption{redlock.WithTTL(0)}, []string{"WithTTL(0s)"}},
		{[]redlock.LockOption{redlock.WithTTL(-time.Second)}, []string{"WithTTL(-1s)"}},
		{[]redlock.LockOption{redlock.WithTTL(9 * time.Millisecond)}, []string{"WithTTL(9ms)", "10ms"}},
		{[]redlock.LockOption{redlock.WithTTL(366*24*time.Hour + time.Millisecond)}, []string{"WithTTL(8784h0m0.001s)"}},
		{[]redlock.LockOption{redlock.WithTTL(math.MaxInt64)}, []string{"WithTTL("}},
		{[]redlock.LockOption{redlock.WithTTL(30)}, []string{"WithTTL(30ns)"}},
		{[]redlock.LockOption{redlock.WithDriftFactor(-0.01)}, []string{"WithDriftFactor(-0.01)"}},
		{[]redlock.LockOption{redlock.WithDriftFactor(1)}, []string{"WithDriftFactor(1)"}},
		{[]redlock.LockOption{redlock.WithDriftFactor(math.NaN())}, []string{"WithDriftFactor(NaN)"}},
		{[]redlock.LockOption{redlock.WithDriftFactor(math.Inf(1))}, []string{"WithDriftFactor(+Inf)"}},
		{[]redlock.LockOption{redlock.WithDriftFactor(math.Inf(-1))}, []string{"WithDriftFactor(-Inf)"}},
		{[]redlock.LockOption{redlock.WithDriftFactor(0.9999)}, []string{"WithDriftFactor(0.9999)", "10s"}},
		{[]redlock.LockOption{redlock.WithMinValidity(-1)}, []string{"WithMinValidity(-1ns)"}},
		{[]redlock.LockOption{redlock.WithMinValidity(validFor(redlock.DefaultTTL))}, []string{"WithMinValidity(8.398s)", "10s"}},
		{[]redlock.LockOption{redlock.WithMinValidity(time.Second), redlock.WithTTL(time.Second)}, []string{"WithMinValidity(1s)", "838ms"}},
		{[]redlock.LockOption{redlock.WithMaxWait(-1)}, []string{"WithMaxWait(-1ns)"}},
		{[]redlock.LockOption{redlock.WithRetryDelay(0, time.Second)}, []string{"WithRetryDelay(0s, 1s)"}},
		{[]redlock.LockOption{redlock.WithRetryDelay(-1, time.Second)}, []string{"WithRetryDelay(-1ns, 1s)"}},
		{[]redlock.LockOption{redlock.WithRetryDelay(2*time.Second, time.Second)}, []string{"WithRetryDelay(2s, 1s)"}},
		{[]redlock.LockOption{redlock.WithOutageTolerance(-1)}, []string{"WithOutageTolerance(-1ns)"}},
		{[]redlock.LockOption{redlock.WithMaxHold(-1)}, []string{"WithMaxHold(-1ns)"}},
		{[]redlock.LockOption{redlock.WithMaxHold(1)}, []string{"WithMaxHold(1ns)", "10ms"}},
		{[]redlock.LockOption{redlock.WithMaxHold(clock.Longest + 1)}, []string{"WithMaxHold(", "8784h0m0s"}},
		{[]redlock.LockOption{redlock.WithMaxHold(time.Second), redlock.WithMinValidity(time.Second)}, []string{"WithMaxHold(1s)", "1s"}},
		{[]redlock.LockOption{redlock.WithRetryDelay(1, clock.Longest+1)}, []string{"WithRetryDelay(1ns, ", "8784h0m0s"}},
		{
			[]redlock.LockOption{redlock.WithMaxHold(time.Second), redlock.WithMinValidity(2 * time.Second)},
			[]string{"WithMaxHold(1s)", "2s"},
		},
		{[]redlock.LockOption{redlock.WithMinHold(60)}, []string{"WithMinHold(60ns)", "unit"}},
		{[]redlock.LockOption{redlock.WithMaxAttempts(-1)}, []string{"WithMaxAttempts(-1)"}},
		{[]redlock.LockOption{nil}, []string{"option 1 is nil"}},
		{[]redlock.LockOption{redlock.WithFencing(true), nil}, []string{"option 2 is nil"}},
	}
	for _, test := range tests {
		t.Run(fmt.Sprint(test.says), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				l := newLocker(t, c)
				before := commands(c)
				_, err := l.TryAcquire(t.Context(), job, test.opts...)
				refused(t, err, test.says...)
				_, err = l.AcquireAll(t.Context(), []string{job}, test.opts...)
				refused(t, err, test.says...)
				refused(t, l.Do(t.Context(), job, nil, test.opts[0:]...), lastOption(test.says)...)
				require.Equal(t, before, commands(c))

				opts := make([]redlock.Option, len(test.opts))
				for i, o := range test.opts {
					if o != nil {
						opts[i] = o
					}
				}
				_, err = redlock.New(threeNodes, opts...)
				refused(t, err, test.says...)
			})
		})
	}
}

// lastOption leaves out the position of an option: Do puts one of its own in
// front.
func lastOption(says []string) []string {
	if strings.HasPrefix(says[0], "option ") {
		return []string{"is nil"}
	}
	return says
}

func TestValuesAtTheLimitsAreAccepted(t *testing.T) {
	for _, opts := range [][]redlock.LockOption{
		{redlock.WithTTL(10 * time.Millisecond)},
		{redlock.WithTTL(366 * 24 * time.Hour)},
		{redlock.WithDriftFactor(0)},
		{redlock.WithDriftFactor(0.999)},
		{redlock.WithMinValidity(validFor(redlock.DefaultTTL) - 1)},
		{redlock.WithMaxWait(0)},
		{redlock.WithRetryDelay(1, 1)},
		{redlock.WithRetryDelay(clock.Longest, clock.Longest)},
		{redlock.WithMaxHold(10 * time.Millisecond)},
		{redlock.WithMaxHold(clock.Longest), redlock.WithMinHold(clock.Longest)},
		{redlock.WithMaxHold(time.Second), redlock.WithMinValidity(time.Second - 1)},
		{redlock.WithAutoRenew(true), withRefill(false), redlock.WithFencing(false)},
	} {
		bad := make([]redlock.Option, len(opts))
		for i, o := range opts {
			bad[i] = o
		}
		l, err := redlock.New(threeNodes, bad...)
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
}

func TestOptionsOfNewThatMakeNoSenseAreRefused(t *testing.T) {
	for _, test := range []struct {
		opt  redlock.Option
		says []string
	}{
		{redlock.WithNodeTimeout(0), []string{"WithNodeTimeout(0s)"}},
		{redlock.WithNodeTimeout(-time.Second), []string{"WithNodeTimeout(-1s)"}},
		{redlock.WithNodeTimeout(clock.Longest + 1), []string{"WithNodeTimeout(", "8784h0m0s"}},
		{redlock.WithRestartGuard(-1), []string{"WithRestartGuard(-1ns)"}},
		{redlock.WithFailoverGuard(10), []string{"WithFailoverGuard(10ns)", "the unit may be missing"}},
		{redlock.WithFailoverDelay(2*time.Second - 1), []string{"WithFailoverDelay(1.999999999s)", "between 2s and 1h"}},
		{redlock.WithFailoverDelay(time.Hour + time.Second), []string{"WithFailoverDelay(1h0m1s)", "between 2s and 1h"}},
		{redlock.WithRestartGuard(clock.Longest + 1), []string{"WithRestartGuard(", "8784h0m0s"}},
		{redlock.WithKeyPrefix(strings.Repeat("p", 1024)), []string{"WithKeyPrefix(", "pppp", "1024"}},
		{redlock.WithKeyPrefix("redlock:app:"), []string{`WithKeyPrefix("redlock:app:")`, "reserved"}},
		{redlock.WithOwner(strings.Repeat("o", 129)), []string{"WithOwner(", "ooo", "128"}},
		{redlock.WithOwner("two\nlines"), []string{`WithOwner("two\nlines")`}},
		{redlock.WithOwner("\xff"), []string{`WithOwner("\xff")`, "UTF-8"}},
		{redlock.WithLogger(nil), []string{"WithLogger(nil)"}},
		{redlock.WithDialer(nil), []string{"WithDialer(nil)"}},
		{redlock.WithTLSConfig(nil), []string{"WithTLSConfig(nil)"}},
		{redlock.WithAutoRenew(false), []string{"WithAutoRenew(false)", "each call"}},
		{nil, []string{"option 2 is nil"}},
	} {
		t.Run(fmt.Sprint(test.says), func(t *testing.T) {
			_, err := redlock.New(threeNodes, redlock.WithTTL(time.Second), test.opt)
			refused(t, err, test.says...)
		})
	}
}

func TestWhatCannotBeObeyedIsRefused(t *testing.T) {
	for option, node := range map[string]pool.Config{
		"WithKeyPrefix":   {KeyPrefix: "lock:"},
		"WithNodeTimeout": {Timeout: time.Second},
		"WithLogger":      {Logger: slog.Default()},
		"WithObserver":    {Monitor: func(pool.Change) {}},
	} {
		node.Address = threeNodes[0]
		_, err := redlock.NewWithNodes([]pool.Config{node})
		refused(t, err, option)
	}

	l, err := redlock.New(threeNodes, redlock.WithOutageTolerance(time.Minute), redlock.WithMinHold(time.Second))
	require.NoError(t, err)
	defer l.Close()
	_, err = l.DoOnce(t.Context(), job, time.Minute, noWork, redlock.WithOutageTolerance(time.Minute))
	refused(t, err, "WithOutageTolerance(1m0s)", "WithMaxWait")
	refused(t, semaphore.Do(t.Context(), l, job, 2, noWork, redlock.WithMinHold(time.Second)), "WithMinHold(1s)", "permit")
}

func TestAllOptionsThatAreWrongAreNamedTogether(t *testing.T) {
	_, err := redlock.New(threeNodes, redlock.WithRestartGuard(0), redlock.WithFailoverDelay(time.Minute))
	refused(t, err, "WithFailoverDelay(1m0s)", "without WithFailoverGuard")

	_, err = redlock.New(threeNodes, redlock.WithNodeTimeout(-1), redlock.WithOwner("\n"))
	require.ErrorIs(t, err, redlock.ErrConfig)
	for _, says := range []string{"WithNodeTimeout(-1ns)", "WithOwner("} {
		require.ErrorContains(t, err, says)
	}
	require.NotContains(t, err.Error(), "\n")
	require.Equal(t, 1, strings.Count(err.Error(), "redlock: "))
}

func TestNodeListsThatMakeNoSenseAreRefused(t *testing.T) {
	many := make([]string, 11)
	for i := range many {
		many[i] = fmt.Sprintf("redis%d:6379", i)
	}
	for _, test := range []struct {
		addrs []string
		says  []string
	}{
		{nil, []string{"no nodes"}},
		{many[:2], []string{"2 nodes", "even", "odd"}},
		{many[:4], []string{"4 nodes"}},
		{many[:10], []string{"10 nodes"}},
		{many, []string{"11 nodes", "9"}},
		{[]string{"a:1", "b:1", "a:1"}, []string{"nodes 1 and 3 are the same", "a:1"}},
		{[]string{"a:1", "redis://a:1", "b:1"}, []string{"nodes 1 and 2 are the same"}},
		{[]string{"a:1", "redis://user:secret@a:1/2", "b:1"}, []string{"nodes 1 and 2 are the same"}},
		{[]string{"a:1", "", "c:1"}, []string{"node 2"}},
		{[]string{"a:1", "b:1", "http://c:1"}, []string{"node 3", "c:1", "unknown scheme"}},
		{[]string{"a:1 b:1", "a:1\n"}, []string{"nodes 1 and 3 are the same"}},
	} {
		t.Run(fmt.Sprint(test.says), func(t *testing.T) {
			_, err := redlock.New(test.addrs)
			refused(t, err, test.says...)
			require.NotContains(t, err.Error(), "secret")
		})
	}
	l, err := redlock.New(many[:9])
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

func TestAnAddressWithoutEncryptionIsRefusedBesideATLSConfig(t *testing.T) {
	_, err := redlock.New([]string{"redis://redis1:6379"}, redlock.WithTLSConfig(&tls.Config{MinVersion: tls.VersionTLS13}))
	refused(t, err, "node 1", "TLS")
}

func TestNamesThatMakeNoSenseAreRefused(t *testing.T) {
	many := make([]string, 129)
	for i := range many {
		many[i] = fmt.Sprint(i)
	}
	for _, test := range []struct {
		names []string
		says  []string
	}{
		{[]string{""}, []string{"empty name"}},
		{[]string{"a", ""}, []string{"empty name"}},
		{nil, []string{"0 names"}},
		{many, []string{"129 names", "128"}},
		{[]string{strings.Repeat("n", 1024)}, []string{"nnn", "1024"}},
		{[]string{"edlock:fence:a"}, []string{`"edlock:fence:a"`, "reserved"}},
		{[]string{"edlock:"}, []string{"reserved"}},
	} {
		t.Run(fmt.Sprint(test.says), func(t *testing.T) {
			synctest.Test(parallel(t), func(t *testing.T) {
				c := newCluster(t, 1)
				l := coldLocker(t, c, redlock.WithKeyPrefix("r"))
				_, err := l.TryAcquireAll(t.Context(), test.names)
				refused(t, err, test.says...)
				_, err = l.AcquireAll(t.Context(), test.names)
				refused(t, err, test.says...)
				if len(test.names) == 1 {
					_, err = l.Acquire(t.Context(), test.names[0])
					refused(t, err, test.says...)
					refused(t, l.Do(t.Context(), test.names[0], nil), test.says...)
				}
				for _, n := range commands(c) {
					require.Zero(t, n)
				}
				require.Zero(t, c.Node(0).Connections())
			})
		})
	}
}

func TestNamesAtTheLimitsAreAccepted(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := coldLocker(t, c)
		many := make([]string, 128)
		for i := range many {
			many[i] = fmt.Sprintf("%d %s", i, strings.Repeat("n", 1000))
		}
		for _, names := range [][]string{
			{strings.Repeat("n", 1024)},
			{"Redlock:a"},
			{"redlock"},
			{" "},
			{"\x00\xff\r\n"},
			{"ключ"},
			many,
			append(many, many...),
		} {
			k, err := l.TryAcquireAll(t.Context(), names)
			require.NoError(t, err)
			requireHolders(t, c, k, 1)
			require.NoError(t, k.Release(t.Context()))
			requireFree(t, c, names...)
		}
	})
}

func TestALockOptionOfNewIsTheDefaultAndMayBeOverridden(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c, redlock.WithTTL(time.Minute), redlock.WithFencing(true))
		ttl := func() time.Duration {
			_, ttl, _ := c.Node(0).Get(job)
			return ttl
		}
		k := acquired(t, l, job)
		require.Equal(t, time.Minute, ttl())
		require.NotZero(t, k.FencingToken())
		require.NoError(t, k.Release(t.Context()))

		k = acquired(t, l, job, redlock.WithTTL(time.Second), redlock.WithFencing(false))
		require.Equal(t, time.Second, ttl())
		require.Zero(t, k.FencingToken())
		require.NoError(t, k.Release(t.Context()))

		k = acquired(t, l, job, redlock.WithTTL(time.Second), redlock.WithTTL(2*time.Second))
		require.Equal(t, 2*time.Second, ttl(), "the last one counts")
		require.NoError(t, k.Release(t.Context()))

		acquired(t, l, job)
		require.Equal(t, time.Minute, ttl(), "the default is what it was")
	})
}

func TestDefaultsAreWhatTheyAreSaidToBe(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		k := acquired(t, l, job)
		require.Equal(t, 10*time.Second-1600*time.Millisecond-2*time.Millisecond, k.Validity())
		host, err := os.Hostname()
		require.NoError(t, err)
		if len(host) > 64 { // Linux allows no such name, but GitHub's Macs have them.
			host = "unknown"
		}
		require.Equal(t, fmt.Sprintf("%s:%d", host, os.Getpid()), k.Owner())
		before := commands(c)
		require.Equal(t, []string{job}, c.Node(0).Keys(), "no prefix, no counter")
		time.Sleep(9 * time.Second)
		require.Equal(t, before, commands(c), "no renewal")
	})
}

func TestTheKeyIsThePrefixAndTheName(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		l := newLocker(t, c, redlock.WithKeyPrefix("app:locks:"))
		k := acquired(t, l, job)
		require.Equal(t, job, k.Name())
		require.Equal(t, map[string]int{k.Token(): 1}, c.Holders("app:locks:job"))
		requireFree(t, c, job)
		_, err := l.TryAcquire(t.Context(), job)
		require.Equal(t, []string{job}, requireQuorumError(t, err).Held)
	})
}

func TestAnOwnerMayBeEmpty(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		l := newLocker(t, newCluster(t, 1), redlock.WithOwner(""))
		k := acquired(t, l, job)
		require.Empty(t, k.Owner())
		require.NoError(t, k.Release(t.Context()))
	})
}

func TestTheOwnerComesBackAsItWas(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		for _, owner := range []string{"a.b.c", "\u00fcnicode \u2603", strings.Repeat("o", 128), "."} {
			l := coldLocker(t, newCluster(t, 1), redlock.WithOwner(owner))
			require.Equal(t, owner, acquired(t, l, job).Owner())
		}
	})
}

// A guard protects only locks that it outlasts, kept by a renewal or a minimum
// hold. It does not matter where the TTL comes from.
func TestALockThatOutlastsTheRestartGuardIsRefused(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		const guard = time.Minute
		c := newCluster(t, 3)
		time.Sleep(time.Hour)
		l := coldLocker(t, c, redlock.WithRestartGuard(guard))
		for says, opt := range map[string]redlock.LockOption{
			"1m0.001s": redlock.WithTTL(guard + time.Millisecond),
			"1m0.5s":   redlock.WithMinHold(guard + 500*time.Millisecond),
		} {
			byDefault := coldLocker(t, c, redlock.WithRestartGuard(guard), opt)
			_, err := byDefault.Acquire(t.Context(), job)
			refused(t, err, "WithRestartGuard(1m0s)", says)
			_, err = byDefault.Resume(t.Context(), []string{job}, "token")
			refused(t, err, "WithRestartGuard(1m0s)", says)
			_, err = l.TryAcquire(t.Context(), job, opt)
			refused(t, err, "WithRestartGuard(1m0s)", says)
			_, err = l.Resume(t.Context(), []string{job}, "token", opt)
			refused(t, err, "WithRestartGuard(1m0s)", says)
		}
		k := acquired(t, l, job, redlock.WithTTL(guard), redlock.WithMinHold(guard))
		require.NoError(t, k.Renew(t.Context()), "by the same TTL")
	})
}

// redigoPools returns a program's own pool for each node.
func redigoPools(t *testing.T, c *redlocktest.Cluster) []*redis.Pool {
	t.Helper()
	pools := make([]*redis.Pool, c.Len())
	for i, addr := range c.Addrs() {
		pools[i] = &redis.Pool{DialContext: func(ctx context.Context) (redis.Conn, error) {
			return redis.DialContext(ctx, "tcp", addr, redis.DialContextFunc(c.Dial))
		}}
		t.Cleanup(func() { require.NoError(t, pools[i].Close()) })
	}
	return pools
}

func TestALockerOnRedigoPoolsLeavesThemOpen(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		pools := redigoPools(t, c)
		for range 2 {
			each(c, upTo(3), func(n *redlocktest.Node) { require.NoError(t, n.Restart()) })
			l, err := redlock.NewWithPools(pools, redlock.WithRestartGuard(time.Minute))
			require.NoError(t, err)
			_, err = l.TryAcquire(t.Context(), job)
			requireOutcome(t, err, redlock.ErrNoQuorum) // the nodes have just started
			time.Sleep(time.Hour)
			k := acquired(t, l, job)
			requireHolders(t, c, k, 3)
			require.NoError(t, k.Release(t.Context()))
			require.NoError(t, l.Close())
		}
		conn := pools[0].Get()
		_, err := conn.Do("PING")
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	})
}

func TestRedigoPoolsThatMakeNoSenseAreRefused(t *testing.T) {
	a, b, c := &redis.Pool{}, &redis.Pool{}, &redis.Pool{}
	_, err := redlock.NewWithPools(nil)
	refused(t, err, "no nodes")
	_, err = redlock.NewWithPools([]*redis.Pool{a, b})
	refused(t, err, "2 nodes")
	_, err = redlock.NewWithPools([]*redis.Pool{a, nil, b})
	refused(t, err, "node 2: nil pool")
	_, err = redlock.NewWithPools([]*redis.Pool{a, b, a})
	refused(t, err, "nodes 1 and 3 are the same: redigo pool 3")
	for name, opt := range map[string]redlock.Option{
		"WithDialer":      redlock.WithDialer(new(net.Dialer).DialContext),
		"WithTLSConfig":   redlock.WithTLSConfig(&tls.Config{MinVersion: tls.VersionTLS13}),
		"WithCredentials": redlock.WithCredentials(func(context.Context) (string, string, error) { return "", "", nil }),
	} {
		_, err := redlock.NewWithPools([]*redis.Pool{a, b, c}, opt)
		refused(t, err, name)
	}
}

// Nodes may all be down when the Locker is made.
func TestNewDoesNotConnect(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		each(c, upTo(3), (*redlocktest.Node).Stop)
		l := coldLocker(t, c)
		_, err := l.TryAcquire(t.Context(), job)
		requireOutcome(t, err, redlock.ErrNoQuorum)
		each(c, upTo(3), func(n *redlocktest.Node) { require.NoError(t, n.Restart()) })
		_, err = l.Acquire(t.Context(), job)
		require.NoError(t, err)
	})
}

func TestTheRestartGuardKeepsAFreshNodeFromGranting(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithRestartGuard(30*time.Second))
		k := acquired(t, l, job, redlock.WithTTL(30*time.Second))
		each(c, upTo(2), func(n *redlocktest.Node) { require.NoError(t, n.RestartEmpty()) })
		time.Sleep(time.Second)

		_, err := l.TryAcquire(t.Context(), "other")
		requireOutcome(t, err, redlock.ErrNoQuorum)
		require.ErrorIs(t, err, pool.ErrRestarted)
		requireFree(t, c, "other")
		requireOutcome(t, k.Release(t.Context()), redlock.ErrLost)
		requireFree(t, c, job)

		time.Sleep(30 * time.Second)
		_, err = l.TryAcquire(t.Context(), "other")
		require.ErrorIs(t, err, pool.ErrRestarted, "others' clocks may be slower")
		time.Sleep(30 * time.Second / 4)
		acquired(t, l, "other")
	})
}

func TestAComputedTTLIsCutOffToMilliseconds(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 1)
		acquired(t, newLocker(t, c), job, redlock.WithTTL(100*time.Second/3))
		_, ttl, _ := c.Node(0).Get(job)
		require.Equal(t, 33333*time.Millisecond, ttl)
	})
}

func TestAURLSetsTheLifetimeOfItsConnections(t *testing.T) {
	for query, dials := range map[string]int32{"": 1, "conn_max_lifetime=2": 2, "max_conn_age=2s": 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			var dialled atomic.Int32
			tap := newWiretap(c)
			tap.OnDial(func(string) error { dialled.Add(1); return nil })
			l, err := redlock.New([]string{"redis://" + c.Addrs()[0] + "?" + query}, redlock.WithDialer(tap.Dial), redlock.WithoutGuard())
			require.NoError(t, err)
			defer l.Close()

			for range 2 {
				require.NoError(t, l.Do(t.Context(), job, noWork))
				time.Sleep(3 * time.Second)
			}
			require.Equal(t, dials, dialled.Load(), query)
		})
	}
}
