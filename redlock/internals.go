package redlock

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/node"
)

// handle lets the packages of this repository find the nodes of a Locker; see [node.SetOf].
type handle = node.Handle

// internals implements [node.Locks], without adding to the methods of the Locker.
type internals struct{ locker *Locker }

func (i internals) Contended(name string) bool {
	return i.locker.queues.isContended(i.locker.config.KeyPrefix + name)
}

func (i internals) Discard(name, token string, ttl time.Duration, rules config.Compat) {
	l := i.locker
	key, err := l.config.Key(name)
	if err != nil || checkToken(token) != nil || !l.ops.Enter() {
		return
	}
	defer l.ops.Done()
	own := l.config.Lock
	own.TTL, own.Compat = ttl, rules
	k := l.newLock(&target{names: []string{name}, keys: []string{key}, config: &own, caller: context.Background()}, token)
	k.step(func(now time.Duration) {
		k.attempt = k.newRequest("release", now)
		k.lease.AssumeKeys(lease.Everywhere)
		k.deleteLocked(now, 0)
	})
}

var _ node.Permits[*Lock, LockOption] = internals{}

func (i internals) AcquirePermit(ctx context.Context, name string, permits int, opts ...LockOption) (*Lock, error) {
	if name == "" {
		return nil, config.Errorf("empty name")
	}
	if permits < 1 || permits > node.PermitLimit {
		return nil, config.Errorf("%d permits: not between 1 and %d", permits, node.PermitLimit)
	}
	return i.locker.acquirePermit(ctx, name, permits, opts)
}
