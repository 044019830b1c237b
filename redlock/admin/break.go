package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/redlock"
)

var (
	// ErrNoTTL says that [Admin.Break] or [Admin.BreakForeign] has left a key alone because it has no
	// TTL. Every lock has one, so the key is probably the data of an application.
	ErrNoTTL = errors.New("redlock: the key has no TTL, so it is no lock")

	// ErrWrongType says that [Admin.Break] or [Admin.BreakForeign] has left a key alone because no lock could be stored in it: it is no string,
	// or is too long.
	ErrWrongType = errors.New("redlock: the key holds other data than a lock")

	// ErrForeign says that [Admin.Break] has left a key alone because its value is not certainly a token
	// of this library. It may be the lock of another library, or other data.
	ErrForeign = errors.New("redlock: the key is not certainly a lock of this library")
)

// Break takes a lock from its holder, and notifies waiters. If somebody else has acquired the lock meanwhile, that lock stays.
//
// Break first replaces the holder's token by a tombstone, which keeps others out. It then waits until a living holder
// must have learned of its loss. That takes ten seconds, or less if the lock would have expired by then. If a node
// fails or forgets the tombstone meanwhile, the wait begins again. When Break returns nil, no holder that can reach
// the nodes still has a valid lock, and none restores it. If ctx ends first, the tombstone expires by itself.
//
// Break also waits out a pause of the guard, even if the lock looks free: a holder may be about to restore its key. If
// one does that the status has not shown, Break returns [redlock.ErrTaken]: inspect and break again.
//
// Break cannot stop work that ignores the end of its lock. Nor can it tell a dead holder from one that is cut off from
// a node, which relies on its lock until that expires. That matters only with a TTL above 10 s.
//
// If the status shows no holder with a quorum, Break removes all tokens that it shows. One of them may be that of a new
// holder, whose attempt was under way. So Break first waits for a node timeout, and looks again. If one of them is on
// another node now, it removes nothing and returns [redlock.ErrTaken].
//
// Of a shared lock, Break removes the readers in the status, and later ones stay. If a node had lost track of readers,
// Break also removes all that this node does not list. If there were too many to name, it removes those named and returns
// [redlock.ErrTaken]: inspect and break again. A node whose list could not be read counts as failed.
//
// Break deletes no other data. It returns [ErrNoTTL] for a key without a TTL, [ErrWrongType] for one that is no short string, and [ErrForeign] for a value
// that is not certainly a token of this library, as [Admin.List] explains. [Admin.BreakForeign] deletes the latter.
//
// Break returns [redlock.ErrNoQuorum] as soon as too few nodes reply, or after 90 s of pauses, and then leaves the tombstone to expire. It returns
// [redlock.ErrTaken] if the holder keeps restoring its keys for that long, and [redlock.ErrConfig] for a status without
// tokens, or of other nodes. Keys on nodes that do not reply end with their TTL.
// With [redlock.WithPrevious], Break acts on both lists, and a majority of each must confirm.
func (a *Admin) Break(ctx context.Context, s *Status) error { return a.breakLock(ctx, s, false) }

// BreakForeign is [Admin.Break] for the lock of another library. It deletes any string with a TTL, so make
// sure that the name is a lock's.
func (a *Admin) BreakForeign(ctx context.Context, s *Status) error { return a.breakLock(ctx, s, true) }

// Breakable returns the [ErrNoTTL], [ErrWrongType] or [ErrForeign] with which [Admin.Break] refuses the status, or nil.
// It lets a tool refuse before it asks its user.
func (s Status) Breakable() (err error) {
	if s.holdsOtherData() {
		return errtext.Wrap(ErrWrongType, "%q was not broken: its key is no lock, but holds other data", s.Name)
	}

	doomed := s.doomed()
	for i := range s.Nodes {
		switch n := &s.Nodes[i]; {
		case !n.Held || doomed[n.Token()].on == 0:
		case n.TTL == Forever:
			return noTTL(s.Name)
		case !n.ours:
			err = errtext.Wrap(ErrForeign, "%q was not broken: its value is not certainly a token of this library, so it may be other data", s.Name)
		}
	}
	return err
}

// holdsOtherData reports whether so many nodes have a key that cannot be a lock's that the others are no quorum.
func (s *Status) holdsOtherData() bool {
	others := len(s.Nodes)
	for i := range s.Nodes {
		if refusal.Of(s.Nodes[i].Err) == refusal.WrongType {
			others--
		}
	}
	return s.State == StateUnknown && others < s.Quorum
}

func noTTL(name string) error {
	return errtext.Wrap(ErrNoTTL, "%q was not broken: its key has no TTL, so it is no lock, and may be other data", name)
}

// doomed returns the tokens that a break deletes. Beside a holder, the other tokens may be those of a
// new holder, whose attempt was under way.
func (s *Status) doomed() map[string]holding {
	holders := s.holders()
	if s.State == StateHeld {
		return map[string]holding{s.Token(): holders[s.Token()]}
	}
	return holders
}

func (a *Admin) breakLock(ctx context.Context, s *Status, foreign bool) error {
	ours := func(n NodeStatus, p node.Node) bool { return n.Addr == p.Name() }
	if s == nil || !slices.EqualFunc(s.Nodes, a.locker.Nodes, ours) {
		return config.Errorf("the status that Break was given is not of these nodes")
	}

	key, err := a.locker.Key(s.Name)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return n.Held && n.token == nil }) {
		return config.Errorf("the status that Break was given does not have the tokens; they are not kept when one is encoded")
	}

	objection := s.Breakable()
	if waived := foreign && errors.Is(objection, ErrForeign); objection != nil && !waived {
		return objection
	}

	holders := s.doomed()
	switch {
	case s.State == StateFree, s.State == StateHeld:
	case len(holders) == 0:
		failed := make([]error, len(s.Nodes)) // a quorum, or the lock would be free
		for i := range s.Nodes {
			failed[i] = s.Nodes[i].Err
		}
		return a.requireQuorum(failed, "break", s.Name)
	default:
		select {
		case <-time.After(a.locker.Node.Timeout):
		case <-ctx.Done(): // inspect says so
		}

		now, err := a.inspect(ctx, "break", s.Name)
		if err != nil {
			return err
		}
		for i, n := range now[0].Nodes {
			before := &s.Nodes[i]
			if spread := n.Held && before.Err == nil && before.Token() != n.Token(); spread && holders[n.Token()].on != 0 {
				return errtext.Wrap(redlock.ErrTaken, "the lock has changed, and was not broken: by now, %v", now[0])
			}
		}
	}

	return a.newBurial(key, s, holders).run(ctx)
}
