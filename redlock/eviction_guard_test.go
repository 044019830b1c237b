package redlock_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// A cache is a real server that evicts keys with a TTL when a test says so.
type cache struct {
	*servers.Server
	t *testing.T
}

func newCache(t *testing.T, settings ...string) cache {
	t.Helper()
	server, err := servers.For(t).Server(append(settings, "maxmemory 100mb", "maxmemory-policy volatile-lru")...)
	require.NoError(t, err)
	return cache{server, t}
}

func (c cache) do(command string, args ...any) any {
	c.t.Helper()
	reply, err := c.Do(command, args...)
	require.NoError(c.t, err)
	return reply
}

// evictAll evicts every key that has a TTL, and at least one.
func (c cache) evictAll() {
	c.t.Helper()
	c.do("SET", "cached", "value", "EX", 3600)
	c.do("CONFIG", "SET", "maxmemory", 1)
	require.NoError(c.t, servers.Await("the eviction", func() (bool, error) {
		_, err := c.Do("SET", "probe", "")
		return err != nil, nil
	}))
	c.do("CONFIG", "SET", "maxmemory", "100mb")
}

// endFirstPause makes it look as if the failover guard had been in use for long.
func (c cache) endFirstPause() {
	c.t.Helper()
	fields, err := c.Info()
	require.NoError(c.t, err)
	c.do("SET", "redlock:guard:", fields["master_replid"]+" 0")
}

func (c cache) has(key string) bool {
	exists, err := redis.Bool(c.Do("EXISTS", key))
	return err == nil && exists
}

func lockerOn(t *testing.T, addrs []string, opts ...redlock.Option) *redlock.Locker {
	t.Helper()
	l, err := redlock.New(addrs, append(opts, redlock.WithNodeTimeout(10*time.Second))...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })
	return l
}

var longGuard = []redlock.Option{redlock.WithFailoverGuard(time.Hour), redlock.WithTTL(time.Hour)}

const bothRemedies = "evicted.*noeviction.*WithAcceptEviction"

func TestAnEvictedLockGetsNoSecondHolderUnlessThatIsAccepted(t *testing.T) {
	t.Parallel()
	c := newCache(t)
	c.endFirstPause()
	addrs := []string{c.Addr()}
	holder := lockerOn(t, addrs, longGuard...)
	_, err := holder.TryAcquire(t.Context(), job)
	require.NoError(t, err)
	require.NoError(t, holder.Close()) // It would restore its key.
	require.True(t, c.has(job))
	c.evictAll()

	accepting := lockerOn(t, addrs, append(longGuard, redlock.WithAcceptEviction(true))...)
	require.NoError(t, accepting.Do(t.Context(), job, func(context.Context, *redlock.Lock) error { return nil }))

	// Turning eviction off does not bring the lock back.
	c.do("CONFIG", "SET", "maxmemory-policy", "noeviction")
	for _, shared := range []bool{false, true} {
		_, err = lockerOn(t, addrs, longGuard...).TryAcquire(t.Context(), job, redlock.WithShared(shared))
		require.ErrorAs(t, err, new(*pool.PausedError))
		assert.Regexp(t, bothRemedies, err.Error())
	}

	c.do("FLUSHALL")
	_, err = accepting.TryAcquire(t.Context(), job)
	assert.ErrorAs(t, err, new(*pool.PausedError), "the rest of the guard stays")
}

func TestAnEvictionIsNoticedThoughTheServerHadNoLimitWhenTheRivalConnected(t *testing.T) {
	t.Parallel()
	c := newCache(t)
	c.do("CONFIG", "SET", "maxmemory", 0)
	l := lockerOn(t, []string{c.Addr()}, redlock.WithRestartGuard(2*time.Second), redlock.WithTTL(2*time.Second))
	require.NoError(t, l.Do(t.Context(), job, noWork)) // A holder would restore its key.

	c.evictAll()
	_, err := l.TryAcquire(t.Context(), job)
	require.ErrorContains(t, err, "has evicted keys")
}

func TestTurningEvictionOffEndsNoPauseOfALongLock(t *testing.T) {
	t.Parallel()
	var addrs []string
	for range 3 {
		c := newCache(t)
		c.evictAll()
		c.do("CONFIG", "SET", "maxmemory-policy", "noeviction")
		addrs = append(addrs, c.Addr())
	}

	l := lockerOn(t, addrs)
	require.NoError(t, l.Do(t.Context(), "short", noWork))
	_, err := l.TryAcquire(t.Context(), job, redlock.WithTTL(time.Hour))
	require.ErrorContains(t, err, "has evicted keys")
}

func TestAnEvictionIsNoticedAsSoonAsEvictionIsTurnedOn(t *testing.T) {
	t.Parallel()
	c := newCache(t)
	c.do("CONFIG", "SET", "maxmemory-policy", "noeviction")
	c.endFirstPause()
	l := lockerOn(t, []string{c.Addr()})
	require.NoError(t, l.Do(t.Context(), job, noWork))

	c.do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
	c.evictAll()
	_, err := l.TryAcquire(t.Context(), job)
	require.ErrorContains(t, err, "has evicted keys")
}

func TestAHeldLockSurvivesEvictionsOnOneNodeAfterTheOther(t *testing.T) {
	t.Parallel()
	caches := []cache{newCache(t), newCache(t), newCache(t)}
	var addrs []string
	for _, c := range caches {
		c.endFirstPause()
		addrs = append(addrs, c.Addr())
	}
	l := lockerOn(t, addrs, longGuard...)
	k, err := l.Acquire(t.Context(), job)
	require.NoError(t, err)

	awaitKey := func(c cache) {
		require.NoError(t, servers.Await("the key", func() (bool, error) { return c.has(job), k.Renew(t.Context()) }))
	}
	for _, c := range caches {
		awaitKey(c)
	}
	for _, c := range caches {
		c.evictAll()
		awaitKey(c)
	}

	_, err = l.TryAcquire(t.Context(), "other")
	require.ErrorIs(t, err, redlock.ErrNoQuorum, "all nodes still pause")
	assert.NoError(t, k.Release(t.Context()))
}

func TestAnACLWithoutTheKeyOfTheCountGetsLocksUntilTheFirstEviction(t *testing.T) {
	t.Parallel()
	c := newCache(t, "user narrow on >secret ~job ~redlock:guard: +@all")
	c.endFirstPause()
	l := lockerOn(t, []string{"redis://narrow:secret@" + c.Addr()}, longGuard...)
	require.NoError(t, l.Do(t.Context(), job, noWork))

	c.evictAll()
	_, err := l.Acquire(t.Context(), job)
	require.ErrorIs(t, err, redlock.ErrNoQuorum)
	assert.Regexp(t, bothRemedies, err.Error())

	_, key, _ := strings.Cut(err.Error(), `the key "`)
	key, _, _ = strings.Cut(key, `"`)
	c.do("ACL", "SETUSER", "narrow", "~"+key)
	_, err = l.TryAcquire(t.Context(), job)
	assert.ErrorAs(t, err, new(*pool.PausedError), "with the key that the error names, it is an ordinary pause")
}
