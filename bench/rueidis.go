package main

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	redsyncrueidis "github.com/go-redsync/redsync/v4/redis/rueidis"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidiscompat"
	"github.com/redis/rueidis/rueidislock"
)

const aboutRueidis = `The Redis client rueidis pipelines the commands of all goroutines, as go-redlock does. The benchmark tunes rueidis for speed. It
turns off the client-side cache, and uses one connection to each node (` + "`PipelineMultiplex: -1`" + `), so that all goroutines share one
pipeline. Where possible, it also passes contexts that cannot be cancelled, because other contexts can slow rueidis down.

The lock library rueidislock runs with the client-side cache on, because it needs that cache. The benchmark sets its options
` + "`KeyMajority: 1`" + ` and ` + "`NoLoopTracking`" + `, as its README advises. Like all the other libraries, rueidislock waits for the server's
reply to a release. However, it does not tell the caller if the release has failed.`

func rueidisOption(addrs ...string) rueidis.ClientOption {
	return rueidis.ClientOption{
		InitAddress: addrs, PipelineMultiplex: -1, DisableCache: true,
		Dialer: net.Dialer{Timeout: nodeTimeout}, ConnWriteTimeout: nodeTimeout,
	}
}

// connectRueidis retries, because rueidis connects at once and a busy machine can miss the timeout.
func connectRueidis(option rueidis.ClientOption) (rueidis.Client, error) {
	for start := time.Now(); ; time.Sleep(nodeTimeout / 10) {
		c, err := rueidis.NewClient(option)
		if err == nil || time.Since(start) > replyPatience {
			return c, err
		}
	}
}

// openedRedsyncRueidis treats each address as a node. A member of a Redis Cluster stands for all.
func openedRedsyncRueidis(addrs []string, options ...redsync.Option) opener {
	return func() (locks, error) { return openRedsyncRueidis(addrs, rueidisOption(), options...) }
}

// openedLeanRedsyncRueidis is for hundreds of clients with one caller each, whose default buffers
// would take more than a gigabyte.
func openedLeanRedsyncRueidis(addrs []string, options ...redsync.Option) opener {
	client := rueidisOption()
	client.ReadBufferEachConn, client.WriteBufferEachConn, client.RingScaleEachConn = 4096, 4096, 8
	return func() (locks, error) { return openRedsyncRueidis(addrs, client, options...) }
}

func openRedsyncRueidis(addrs []string, client rueidis.ClientOption, options ...redsync.Option) (locks, error) {
	t := &theirs{options: options}
	var pools []redsyncredis.Pool
	for _, addr := range addrs {
		client.InitAddress = []string{addr}
		c, err := connectRueidis(client)
		if err != nil {
			return nil, errors.Join(err, t.close())
		}
		t.closers = append(t.closers, func() error { c.Close(); return nil })
		pools = append(pools, redsyncrueidis.NewPool(rueidiscompat.NewAdapter(c)))
	}
	t.Redsync = redsync.New(pools...)
	return redsyncOnRueidis{t}, nil
}

// redsyncOnRueidis uses redsync's methods without a context. A context that can be cancelled and
// has no deadline would move a connection of rueidis to its background goroutines for good.
type redsyncOnRueidis struct{ *theirs }

type redsyncOnRueidisLock struct{ *redsync.Mutex }

func (k redsyncOnRueidisLock) renew(context.Context) error   { return orRefused(k.Extend()) }
func (k redsyncOnRueidisLock) release(context.Context) error { return orRefused(k.Unlock()) }

func (r redsyncOnRueidis) try(_ context.Context, name string) (held, error) {
	m := r.mutex(name)
	return redsyncOnRueidisLock{m}, m.TryLock()
}

func (r redsyncOnRueidis) wait(ctx context.Context, name string) (held, error) {
	m := r.mutex(name, redsync.WithTries(endlessTries))
	return redsyncOnRueidisLock{m}, m.LockContext(ctx)
}

type rueidisLocks struct{ locker rueidislock.Locker }

func openedRueidislock(addr string) opener {
	return func() (locks, error) {
		client := rueidisOption(addr)
		client.DisableCache = false // Invalidations wake its waiters and report a lost lock.
		l, err := rueidislock.NewLocker(rueidislock.LockerOption{
			ClientBuilder: connectRueidis, ClientOption: client,
			KeyMajority: 1, KeyValidity: lockTTL, TryNextAfter: nodeTimeout, NoLoopTracking: true,
		})
		return rueidisLocks{l}, err
	}
}

type rueidisLock struct{ cancel context.CancelFunc }

func (rueidisLock) renew(context.Context) error { return errors.ErrUnsupported } // it renews by itself

// release is confirmed by the server, since cancel returns only after the delete script has.
func (k rueidisLock) release(context.Context) error {
	k.cancel()
	return nil
}

func (r rueidisLocks) try(_ context.Context, name string) (held, error) {
	// Every lock would otherwise register with one shared parent context.
	_, cancel, err := r.locker.TryWithContext(context.Background(), name)
	return rueidisLock{cancel}, err
}

func (r rueidisLocks) wait(ctx context.Context, name string) (held, error) {
	_, cancel, err := r.locker.WithContext(ctx, name)
	return rueidisLock{cancel}, err
}

func (r rueidisLocks) close() error {
	r.locker.Close()
	return nil
}

// byHand is the lock for a single instance from Redis' documentation. It ignores its contexts for
// the same reason as redsyncOnRueidis; ConnWriteTimeout bounds each command.
type byHand struct{ client rueidis.Client }

var (
	releaseByHand = rueidis.NewLuaScript(`if redis.call("GET",KEYS[1]) == ARGV[1] then return redis.call("DEL",KEYS[1]) end return 0`)
	renewByHand   = rueidis.NewLuaScript(`if redis.call("GET",KEYS[1]) == ARGV[1] then return redis.call("PEXPIRE",KEYS[1],ARGV[2]) end return 0`)
)

func openedByHand(addr string) opener {
	return func() (locks, error) {
		c, err := connectRueidis(rueidisOption(addr))
		return byHand{c}, err
	}
}

type byHandLock struct {
	client      rueidis.Client
	name, token string
}

func (k *byHandLock) set() error {
	return k.client.Do(context.Background(), k.client.B().Set().Key(k.name).Value(k.token).Nx().Px(lockTTL).Build()).Error()
}

func (k *byHandLock) run(script *rueidis.Lua, args ...string) error {
	n, err := script.Exec(context.Background(), k.client, []string{k.name}, args).AsInt64()
	return orRefused(n == 1, err)
}

func (k *byHandLock) renew(context.Context) error {
	return k.run(renewByHand, k.token, strconv.FormatInt(lockTTL.Milliseconds(), 10)) //nolint:contextcheck // See byHand.
}

func (k *byHandLock) release(context.Context) error {
	return k.run(releaseByHand, k.token) //nolint:contextcheck // See byHand.
}

func (b byHand) try(_ context.Context, name string) (held, error) {
	k := &byHandLock{client: b.client, name: name, token: rand.Text()}
	return k, k.set() //nolint:contextcheck // See byHand.
}

func (byHand) wait(context.Context, string) (held, error) { return nil, errors.ErrUnsupported }

func (b byHand) close() error {
	b.client.Close()
	return nil
}
