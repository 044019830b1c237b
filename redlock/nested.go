package redlock

import (
	"context"
	"slices"

	"github.com/redquorum/go-redlock/internal/lockctx"
	"github.com/redquorum/go-redlock/internal/waiting"
	"github.com/redquorum/go-redlock/pool"
)

// selfBlocked returns the nodes at which ctx shows that the caller itself holds the key, through
// another Locker whose nodes overlap with ours. The caller must not queue there: a node wakes nobody
// while its key is held, and the waiters ahead are waiting for the caller.
func (w *wait) selfBlocked(ctx context.Context, key string) (blocked waiting.Nodes) {
	for lock := range lockctx.Under(ctx) {
		k := lock.(*Lock)
		bothRead := k.config.Shared && w.config.Shared
		if k.locker == w.locker || bothRead || !slices.Contains(k.keys, key) || k.Validity() == 0 {
			continue
		}
		for i, ours := range w.locker.nodes {
			for _, theirs := range k.locker.nodes {
				if sameServer(ours.Server(key), theirs.Server(key)) {
					blocked |= 1 << i
				}
			}
		}
	}
	return blocked
}

// sameServer compares run ids, because a server can have several addresses. It falls back on the
// addresses if a run id is unknown.
func sameServer(a, b *pool.Pool) bool {
	if x, y := a.Stat().Identity.Server, b.Stat().Identity.Server; x != 0 && y != 0 {
		return x == y
	}
	return a.Host() == b.Host()
}
