package redlock

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/token"
)

// probeMaster finds out whether a refusal has come from replicas, which show their masters' holders.
// Only a write tells them from masters, because an ACL may deny INFO. So it locks a key that nobody
// holds, and deletes it again. It returns the miss of that attempt if there is no master, or if ctx
// ends before that is known.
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
	if m.Ended == nil && !slices.ContainsFunc(m.Nodes, func(n NodeError) bool { return refusal.LacksMaster(n.Err) }) {
		return nil // A master can refuse the write for other reasons, such as a guard's pause.
	}
	m.Names = t.names
	return m
}
