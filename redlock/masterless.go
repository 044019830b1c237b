package redlock

import (
	"context"
	"crypto/rand"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/token"
)

// needsMaster reports whether a refusal of the lock's attempt counts only after [Locker.probeMaster].
func (k *Lock) needsMaster() bool { return k.plan.needsMaster || k.config.Compat.NeedsMaster }

// probeMaster finds out whether a refusal has come from replicas, which show their masters' holders.
// Only a write tells them from masters, because an ACL may deny INFO. So it locks a key that nobody
// holds, and deletes it again. It returns the miss of that attempt, or nil if the refusal counts.
func (l *Locker) probeMaster(ctx context.Context, t *target) *miss {
	k := l.newLock(&target{
		names:  t.names[:1],
		keys:   []string{t.keys[0] + ":probe:" + rand.Text()}, // It keeps the key prefix and any hash tag.
		config: &config.Lock{TTL: t.config.TTL, DriftFactor: t.config.DriftFactor},
		caller: t.caller,
	}, token.New(t.config.Owner, l.set.Lists.Mark()))
	k.ask(ctx, lease.Acquire, k.lease.Acquire)
	m := k.conclude(ctx, k.whyNotAcquired)
	if m == nil {
		k.discard()
		return nil
	}
	// A guard's pause is no sign of a replica. And if the key itself is refused for good, as by an ACL,
	// no probe will ever tell.
	if m.Pause > 0 || m.fatal {
		return nil
	}
	m.Names = t.names
	return m
}
