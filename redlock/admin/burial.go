package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	// buryEvery is how often a break looks at its tombstone.
	buryEvery = 250 * time.Millisecond
	// tombstoneTTL keeps others out for long enough even if the break is interrupted.
	tombstoneTTL = connpolicy.BreakWait + 2*time.Second
	// longestBurial outlasts the longest default pause, during which a reader restores its key, and then one wait.
	longestBurial = time.Minute
)

// A burial keeps a tombstone in the place of some tokens, until their holders must know of that.
type burial struct {
	admin  *Admin
	key    string
	status *Status

	tokens []string
	shared bool // Some of the tokens are those of readers.

	graves [lease.MaxNodes]grave
}

// A grave is the state of a burial on one node.
type grave struct {
	found scripts.Grave // found is the latest reply.

	// settledAt is when no holder counts on this node any more. It is 0 while the node does not reply.
	settledAt time.Duration
}

func (a *Admin) newBurial(key string, s *Status, holders map[string]holding) *burial {
	b := &burial{admin: a, key: key, status: s}
	for value := range holders {
		if !scripts.IsShared(value) {
			b.tokens = append(b.tokens, value)
			continue
		}

		b.shared = true
		for _, r := range s.Readers {
			b.tokens = append(b.tokens, r.token.Reveal())
		}
	}

	// The tombstone of an interrupted break is no holder's token, and must not begin the wait again and again.
	b.tokens = slices.DeleteFunc(b.tokens, func(value string) bool { return value == scripts.Tombstone })
	return b
}

// run buries the tokens, waits, and frees the lock.
func (b *burial) run(ctx context.Context) error {
	locker, name := b.admin.locker, b.status.Name
	for giveUpAt := locker.Clock.Elapsed() + longestBurial; ; {
		if err := b.bury(ctx); err != nil {
			return err
		}

		now := locker.Clock.Elapsed()
		if locker.Lists.Quorum(b.settled(now)) {
			return b.finish(ctx)
		}
		if now >= giveUpAt {
			return errtext.Wrap(redlock.ErrTaken, "cannot break %q: its holder keeps restoring its keys, or the nodes keep failing", name)
		}

		select {
		case <-time.After(buryEvery):
		case <-ctx.Done(): // The next round says so.
		case <-locker.Ops.Closing.Done():
		}
	}
}

// bury replaces the tokens wherever they are, and tells all holders to check their locks. It returns an error
// unless a quorum confirms that.
func (b *burial) bury(ctx context.Context) error {
	a, s := b.admin, b.status

	var requests []request
	for i, n := range a.locker.Nodes {
		tokens := b.tokens
		if s.Nodes[i].gaps.unlisted {
			tokens = append(slices.Clip(tokens), scripts.UnlistedReaders)
		}
		route, notice := a.locker.RouteOfOwn(i, func(prefix string) *scripts.Call { return scripts.PostNotice(prefix, tombstoneTTL) })
		requests = append(requests, request{n.Route(b.key), scripts.Bury(b.key, b.shared, tokens, tombstoneTTL)}, request{route, notice})
	}
	results, err := a.send(ctx, requests, "break", s.Name)
	if err != nil {
		return err
	}

	now, failed := a.locker.Clock.Elapsed(), make([]error, len(s.Nodes))
	for i := range failed {
		failed[i] = b.graves[i].note(now, results[2*i], results[2*i+1])
		if b.shared && s.Nodes[i].gaps.unreadable {
			failed[i] = errReadersUnreadable
		}
		if failed[i] != nil {
			b.graves[i] = grave{}
		}
	}

	err = a.requireQuorum(failed, "break", s.Name)
	if err != nil && slices.Contains(failed, ErrNoTTL) { // The key has lost its TTL since the status was made. No node is to blame.
		return noTTL(s.Name)
	}
	return err
}

// note takes a node's results, and returns why they do not confirm the burial, or nil.
func (g *grave) note(now time.Duration, buried, notice pool.Result) error {
	found, left, err := scripts.ParseBury(buried.Reply)
	switch err = cmp.Or(buried.Err, err); {
	case err != nil:
		return err
	case found == scripts.NoTTL:
		return ErrNoTTL
	case refusal.Of(notice.Err) == refusal.Forbidden:
		// Any other failure keeps holders from reading the notice too, and they then check their locks.
		return notice.Err
	}

	isWatched := g.settledAt != 0
	hasVanished := found == scripts.Vacant && g.found != scripts.Vacant
	switch {
	case found == scripts.Buried:
		g.settledAt = now + min(left, connpolicy.BreakWait)
	case found == scripts.Succeeded:
		g.settledAt = max(now, 1)
	case !isWatched, hasVanished: // The node may have forgotten the token, and its holder would put it back.
		g.settledAt = now + connpolicy.BreakWait
	}
	g.found = found
	return nil
}

// settled returns the nodes on which no holder counts any more.
func (b *burial) settled(now time.Duration) (nodes lease.Set) {
	for i, g := range b.graves {
		if g.settledAt != 0 && now >= g.settledAt {
			nodes |= 1 << i
		}
	}
	return nodes
}

// finish removes the tombstone, and wakes the next waiter.
func (b *burial) finish(ctx context.Context) error {
	a, s := b.admin, b.status
	calls := []*scripts.Call{scripts.Release([]string{b.key}, scripts.Tombstone, 0).CallingNext(time.Millisecond)}
	if b.shared {
		calls = slices.Insert(calls, 0, scripts.ReleaseShare(b.key, scripts.Tombstone))
	}

	for _, call := range calls {
		if err := a.ask(ctx, call, readRelease, "break", s.Name); err != nil {
			return err
		}
	}

	if slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return b.shared && n.gaps.truncated }) {
		return errtext.Wrap(redlock.ErrTaken, "the nodes had more readers than they name at once; removed %d readers of %q, so inspect and break it again",
			len(s.Readers), s.Name)
	}
	return nil
}

func readRelease(reply any) error {
	_, err := scripts.ParseRelease(reply, 1)
	return err
}
