package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/base/errtext"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/onlooker"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock"
)

// What a server shows during a pause of the guard proves nothing: a holder may be about to restore its key, or may
// still use the former master. So a break outlasts the pause, in which nobody could get the lock anyway.

// forecastTime bounds the wait for one node, so that the tombstone does not expire on the others.
const forecastTime = tombstoneTTL / 4

// notePauses finds out which of the nodes that reply are in a pause.
func (b *burial) notePauses(ctx context.Context) {
	a := b.admin
	ctx, cancel := context.WithTimeout(ctx, forecastTime)
	defer cancel()

	forecasts := onlooker.ForecastsFor(ctx, a.client, a.locker, b.replying(), b.key)
	now := a.locker.Clock.Elapsed()
	for i := range a.locker.Nodes {
		b.pauses[i].note(now, forecasts[i])
	}
}

// pauseState is what a break knows of the guard on one node.
type pauseState struct {
	refusal error // refusal is that of a pause that is under way, or nil.

	// dueUntil is how long the break waits for a client to begin a pause that is due, or 0 if none is. A pause stays
	// due for ever if the clients have another key prefix, or no guard.
	dueUntil time.Duration
}

func (p *pauseState) note(now time.Duration, f onlooker.Forecast) {
	if f.Refusal != nil && f.Pause() == nil { // A reading that has failed does not show that a pause is over.
		return
	}

	switch {
	case !f.Due:
		p.dueUntil = 0
	case p.dueUntil != 0:
	case f.Promoted: // A holder may use the former master for as long as the pause would last.
		p.dueUntil = now + max(f.Length, connpolicy.BreakWait)
	default: // A living holder would begin it within this time.
		p.dueUntil = now + connpolicy.BreakWait
	}

	p.refusal = f.Refusal
}

// dueEnd returns when the break has waited for all pauses that are due.
func (b *burial) dueEnd() (end time.Duration) {
	for _, p := range b.pauses {
		end = max(end, p.dueUntil)
	}
	return end
}

// pausing returns the nodes that were in a pause when they were last read.
func (b *burial) pausing() (nodes lease.Set) {
	for i, p := range b.pauses {
		if p.refusal != nil {
			nodes |= 1 << i
		}
	}
	return nodes
}

// isPaused reports whether pauses keep a quorum from granting the lock.
func (b *burial) isPaused() bool { return !b.admin.locker.Lists.Quorum(b.replying() &^ b.pausing()) }

// endlessPause returns the error of a break that cannot outlast the pauses.
func (b *burial) endlessPause() error {
	var cause error
	for _, p := range b.pauses {
		cause = cmp.Or(cause, p.refusal)
	}
	return errtext.Wrap(redlock.ErrNoQuorum, "cannot finish breaking %q, so break it again once this is over: %v", b.status.Name, cause)
}

// requireNoReturn returns an error if a token has turned up that the break does not know. While a quorum
// grants no locks, it is that of an earlier holder.
func (b *burial) requireNoReturn(ctx context.Context) error {
	now, err := b.admin.inspect(ctx, "break", b.status.Name)
	if err != nil {
		return err
	}

	isUnknown := func(token string) bool { return !slices.Contains(b.tokens, token) }
	if now[0].State != StateHeld || !slices.ContainsFunc(now[0].tokensOf(now[0].doomed()), isUnknown) {
		return nil
	}

	// If the pause has ended meanwhile, this is a waiter that has had its turn.
	if b.notePauses(ctx); !b.isPaused() {
		return nil
	}
	return errtext.Wrap(redlock.ErrTaken, "an earlier holder may have restored its lock, which was not broken; by now, %v", now[0])
}

// tokensOf returns the tokens of some holders, with those of the readers in place of a shared lock's value.
func (s *Status) tokensOf(holders map[string]holding) (tokens []string) {
	for value := range holders {
		if !scripts.IsShared(value) {
			tokens = append(tokens, value)
			continue
		}
		for _, r := range s.Readers {
			tokens = append(tokens, r.token.Reveal())
		}
	}

	// The tombstone of an interrupted break is no holder's token, and must not begin the wait again and again.
	return slices.DeleteFunc(tokens, func(value string) bool { return value == scripts.Tombstone })
}
