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
	// Once in thoroughEvery such rounds, it also posts its notices, and looks for pauses.
	thoroughEvery = 4
	// tombstoneTTL keeps others out for long enough even if the break is interrupted.
	tombstoneTTL = connpolicy.BreakWait + 2*time.Second
	// longestBurial outlasts the longest default pause, also if that begins late.
	longestBurial = 90 * time.Second
)

// A burial keeps a tombstone in the place of some tokens, until their holders must know of that.
type burial struct {
	admin  *Admin
	key    string
	status *Status

	tokens []string
	shared bool // Some of the tokens are those of readers.
	isFree bool // The status shows no key, so there are only pauses to wait for.

	graves [lease.MaxNodes]grave
	pauses [lease.MaxNodes]pauseState
}

// A grave is the state of a burial on one node.
type grave struct {
	found scripts.Grave // found is the latest reply.

	// settledAt is when no holder counts on this node any more. It is 0 while the node does not reply.
	settledAt time.Duration
}

func (a *Admin) newBurial(key string, s *Status, holders map[string]holding) *burial {
	b := &burial{admin: a, key: key, status: s, tokens: s.tokensOf(holders), isFree: len(holders) == 0}
	for value := range holders {
		b.shared = b.shared || scripts.IsShared(value)
	}

	for i := range s.Nodes {
		if b.isFree && s.Nodes[i].Err == nil {
			b.graves[i].settledAt = 1
		}
	}
	return b
}

// run buries the tokens, waits, and frees the lock.
func (b *burial) run(ctx context.Context) error {
	locker := b.admin.locker
	for round, giveUpAt := 0, locker.Clock.Elapsed()+longestBurial; ; round++ {
		isThorough := round%thoroughEvery == 0
		if err := b.bury(ctx, isThorough); err != nil {
			return err
		}

		now := locker.Clock.Elapsed()
		if isThorough || locker.Lists.Quorum(b.settled(now)) {
			b.notePauses(ctx)
		}
		if round == 0 { // Giving up before the end of a due pause would not help, because the next break begins that wait anew.
			giveUpAt = max(giveUpAt, b.dueEnd())
		}
		if b.isPaused() {
			if err := b.requireNoReturn(ctx); err != nil {
				return err
			}
		}
		if err := b.admin.ended(ctx, "break", b.status.Name); err != nil { // It may have cut a reading short.
			return err
		}

		switch {
		case locker.Lists.Quorum(b.settled(now)):
			return b.finish(ctx)
		case now >= giveUpAt && b.isPaused():
			return b.endlessPause()
		case now >= giveUpAt:
			return errtext.Wrap(redlock.ErrTaken, "cannot break %q: its holder keeps restoring its keys, or the nodes keep failing", b.status.Name)
		}

		select {
		case <-time.After(buryEvery):
		case <-ctx.Done(): // The next round says so.
		case <-locker.Ops.Closing.Done():
		}
	}
}

// post tells holders to check their locks. Each reads the notice for its own key prefix, which
// may be longer than the Admin's: an operator can give the whole key as the name.
func (b *burial) post(ctx context.Context) error {
	a := b.admin

	var requests []request
	for end := len(a.locker.KeyPrefix); end < len(b.key); end++ {
		for i := range a.locker.Nodes {
			call := scripts.PostNotice(a.locker.KeyAt(i, b.key[:end]), tombstoneTTL)
			requests = append(requests, request{a.locker.AsListed(i).Route(call.Key), call})
		}
	}
	results, err := a.send(ctx, requests, "break", b.status.Name)
	if err != nil {
		return err
	}

	// Any other failure keeps holders from reading the notice too, and they then check their locks.
	forbidden := make([]error, len(a.locker.Nodes))
	for i := range forbidden {
		if refusal.Of(results[i].Err) == refusal.Forbidden {
			forbidden[i] = results[i].Err
		}
	}
	return a.requireQuorum(forbidden, "break", b.status.Name)
}

// bury replaces the tokens wherever they are. It returns an error unless a quorum confirms that.
func (b *burial) bury(ctx context.Context, withNotices bool) error {
	a, s := b.admin, b.status
	if b.isFree {
		return nil
	}
	if withNotices {
		if err := b.post(ctx); err != nil {
			return err
		}
	}

	var requests []request
	for i, n := range a.locker.Nodes {
		tokens := b.tokens
		if s.Nodes[i].gaps.unlisted {
			tokens = append(slices.Clip(tokens), scripts.UnlistedReaders)
		}
		requests = append(requests, request{n.Route(b.key), scripts.Bury(b.key, b.shared, tokens, tombstoneTTL)})
	}
	results, err := a.send(ctx, requests, "break", s.Name)
	if err != nil {
		return err
	}

	now, failed := a.locker.Clock.Elapsed(), make([]error, len(s.Nodes))
	for i := range failed {
		failed[i] = b.graves[i].note(now, results[i])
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

// note takes a node's result, and returns why it does not confirm the burial, or nil.
func (g *grave) note(now time.Duration, buried pool.Result) error {
	found, left, err := scripts.ParseBury(buried.Reply)
	switch err = cmp.Or(buried.Err, err); {
	case err != nil:
		return err
	case found == scripts.NoTTL:
		return ErrNoTTL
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
		if g.settledAt != 0 && now >= max(g.settledAt, b.pauses[i].dueUntil) {
			nodes |= 1 << i
		}
	}
	return nodes &^ b.pausing()
}

// replying returns the nodes that have replied in the latest round.
func (b *burial) replying() (nodes lease.Set) {
	for i, g := range b.graves {
		if g.settledAt != 0 {
			nodes |= 1 << i
		}
	}
	return nodes
}

// finish removes the tombstone, and wakes the next waiter.
func (b *burial) finish(ctx context.Context) error {
	a, s := b.admin, b.status
	if b.isFree {
		return nil
	}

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
