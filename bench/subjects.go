package main

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	redsyncredigo "github.com/go-redsync/redsync/v4/redis/redigo"
	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"

	"github.com/redquorum/go-redlock/redlock"
)

const (
	lockTTL = redlock.DefaultTTL
	// nodeTimeout is our default, and what the peers' clients are set to: theirs wait without end, or seconds.
	nodeTimeout = redlock.DefaultNodeTimeout
	// idleConns keeps the peers from dialling in the midst of a measurement; each of their calls takes a connection.
	idleConns = 1024
	// endlessTries lets redsync wait until its context ends.
	endlessTries = 1 << 30
)

// The names of the subjects, as the tables show them.
const (
	nameOurs            = "go-redlock"
	nameOurPair         = "go-redlock, pair"
	nameHealthy         = "go-redlock, healthy"
	nameRedsync         = "redsync, redigo"
	nameFailFast        = "redsync, redigo, fail-fast"
	nameGoRedis         = "redsync, go-redis"
	nameRueidis         = "redsync, rueidis"
	nameRueidisFailFast = "redsync, rueidis, fail-fast"
	nameBSM             = "redislock"
	nameRueidislock     = "rueidislock"
	nameByHand          = "by hand, rueidis"
	nameFloor           = "floor"
	nameFencing         = "with fencing"
	nameUnguarded       = "without a guard"
	nameOneByOne        = "10 × TryAcquire"
	nameTheirTen        = "redsync, rueidis, fail-fast, 10 ×"
	nameOursTenAll      = "TryAcquireAll of 10"
)

// held is a lock that somebody holds. All implementations are one pointer wide, so that an interface of them costs
// the subject no allocation.
type held interface {
	renew(ctx context.Context) error
	release(ctx context.Context) error
}

// locks is a client library, connected to nodes.
type locks interface {
	// try makes one attempt.
	try(ctx context.Context, name string) (held, error)
	// wait waits until it gets the lock or ctx ends.
	wait(ctx context.Context, name string) (held, error)
	close() error
}

type ours struct {
	locker *redlock.Locker
}

func openOurs(addrs []string, opts ...redlock.Option) (locks, error) {
	locker, err := redlock.New(addrs, opts...)
	if err != nil {
		return nil, err
	}
	return &ours{locker: locker}, nil
}

type ourLock struct{ *redlock.Lock }

func (k ourLock) renew(ctx context.Context) error   { return k.Renew(ctx) }
func (k ourLock) release(ctx context.Context) error { return k.Release(ctx) }

func (o *ours) try(ctx context.Context, name string) (held, error) {
	k, err := o.locker.TryAcquire(ctx, name)
	return ourLock{k}, err
}

func (o *ours) wait(ctx context.Context, name string) (held, error) {
	k, err := o.locker.Acquire(ctx, name)
	return ourLock{k}, err
}

func (o *ours) close() error { return o.locker.Close() }

type theirs struct {
	*redsync.Redsync
	options []redsync.Option
	closers []func() error
}

func openRedigo(addrs []string, options ...redsync.Option) locks {
	t := &theirs{options: options}
	var pools []redsyncredis.Pool
	for _, addr := range addrs {
		p := &redis.Pool{MaxIdle: idleConns, DialContext: func(ctx context.Context) (redis.Conn, error) {
			return redis.DialContext(ctx, "tcp", addr,
				redis.DialConnectTimeout(nodeTimeout), redis.DialReadTimeout(nodeTimeout), redis.DialWriteTimeout(nodeTimeout))
		}}
		t.closers = append(t.closers, p.Close)
		pools = append(pools, redsyncredigo.NewPool(p))
	}
	t.Redsync = redsync.New(pools...)
	return t
}

// goRedisClient has a connection for each goroutine: with go-redis' default, calls would queue for one.
func goRedisClient(addr string, goroutines int) *goredis.Client {
	return goredis.NewClient(&goredis.Options{
		Addr: addr, PoolSize: max(20, goroutines), DialTimeout: nodeTimeout, ReadTimeout: nodeTimeout, WriteTimeout: nodeTimeout,
	})
}

type theirLock struct{ *redsync.Mutex }

func (k theirLock) renew(ctx context.Context) error {
	ok, err := k.ExtendContext(ctx)
	return orRefused(ok, err)
}

func (k theirLock) release(ctx context.Context) error {
	ok, err := k.UnlockContext(ctx)
	return orRefused(ok, err)
}

var errRefused = errors.New("refused")

func orRefused(ok bool, err error) error {
	if ok {
		return nil // whatever the minority said
	}
	return errors.Join(errRefused, err)
}

func (t *theirs) mutex(name string, options ...redsync.Option) *redsync.Mutex {
	return t.NewMutex(name, append(append(options, redsync.WithExpiry(lockTTL)), t.options...)...)
}

func (t *theirs) try(ctx context.Context, name string) (held, error) {
	m := t.mutex(name)
	return theirLock{m}, m.TryLockContext(ctx)
}

// wait leaves redsync its default delays and takes only the bound on tries away, which is ours to choose.
func (t *theirs) wait(ctx context.Context, name string) (held, error) {
	m := t.mutex(name, redsync.WithTries(endlessTries))
	return theirLock{m}, m.LockContext(ctx)
}

func (t *theirs) close() error {
	var errs []error
	for _, c := range t.closers {
		errs = append(errs, c())
	}
	return errors.Join(errs...)
}

type bsm struct {
	*redislock.Client
	client *goredis.Client
}

func openedBSM(addr string, goroutines int) opener {
	return func() (locks, error) {
		c := goRedisClient(addr, goroutines)
		return &bsm{redislock.New(c), c}, nil
	}
}

type bsmLock struct{ *redislock.Lock }

func (k bsmLock) renew(ctx context.Context) error   { return k.Refresh(ctx, lockTTL, nil) }
func (k bsmLock) release(ctx context.Context) error { return k.Release(ctx) }

func (b *bsm) try(ctx context.Context, name string) (held, error) {
	k, err := b.Obtain(ctx, name, lockTTL, nil)
	return bsmLock{k}, err
}

func (b *bsm) wait(ctx context.Context, name string) (held, error) {
	k, err := b.Obtain(ctx, name, lockTTL, &redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)})
	return bsmLock{k}, err
}

func (b *bsm) close() error { return b.client.Close() }

// pair takes a lock and gives it back.
func pair(ctx context.Context, l locks, name string) error {
	k, err := l.try(ctx, name)
	if err != nil {
		return err
	}
	return k.release(ctx)
}

// namesUsed numbers names, so that none is used twice: a key that a fail-fast redsync left behind must not make it
// fail later.
var namesUsed atomic.Int64

func freshName() string {
	return string(strconv.AppendInt([]byte("bench-"), namesUsed.Add(1)+1e9, 10))
}

func freshNames(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = freshName()
	}
	return names
}
