package pool

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/window"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool/internal/dial"
)

// This file has what a pool tells and asks the masters between which its address moves.
//
// Before it leaves a server that still replies, it asks for the role. A replica has been demoted, so held locks
// may go on from it. If the address leads back to a master that the pool has left, neither server knows the
// other's locks, so both must pause. If that happens again, the address takes turns, and no pause is enough.

var errTakesTurns = refusal.Transient(errors.New("the address leads to several running masters in turn, each of which " +
	"would grant the same lock; give each server an address of its own"))

// turns is what the pool knows of an address that leads back. Pool.mu guards it.
type turns struct {
	master connpolicy.Tenure   // The address has led to this master last. A replica is none, since it grants nothing.
	left   []connpolicy.Tenure // It has led away from these masters. The latest is the last.

	suspectUntil time.Duration // Another return from a running master before this time shows turns.
	refuseUntil  time.Duration // The pool asks for no new lock before this time.
	isLogged     bool          // The log says that the node gets no new locks.
}

// reach notes that the address leads to a master.
func (t *turns) reach(next connpolicy.Tenure) (isBack bool) {
	const remembered = 32
	isBack = t.isBack(next)
	if next != t.master {
		t.left, t.master = append(t.left[max(len(t.left)-remembered+1, 0):], t.master), next
	}
	return isBack
}

// isBack reports whether the pool has used another master since it has left this one.
func (t *turns) isBack(next connpolicy.Tenure) bool {
	return next != t.master && slices.Contains(t.left, next)
}

// noticesTurns reports whether the pool keeps connecting to an address that may lead anywhere, and can tell its servers apart.
func (s *settings) noticesTurns(l *link) bool {
	return s.config.FailoverGuard > 0 && l.Server.Witnesses() == dial.NoWitnesses && l.serverID() != 0
}

// askRoleLocked asks the server of l for its role, ahead of all calls that wait. With pause, a master begins one.
// The receiver is called without the mutex.
func (p *Pool) askRoleLocked(l *link, pause bool, receive func(scripts.Role)) {
	now := p.config.Clock.Elapsed()
	question := Call{
		Script: p.guard(usualCover).Role(l.Server.Identity().RunID, pause),
		To:     ReceiverFunc(func(_ int, r Result) { receive(scripts.ParseRole(r.Reply)) }),
		Began:  now, Once: true, deadline: now + p.config.Timeout, kind: window.Upkeep, asksRole: true,
	}
	if p.due == 0 {
		p.armLocked(now, question.deadline)
	}
	p.waiting[resends].pushFront(question)
}

// partLocked asks the server of l for its role, before next replaces it. It waits for the reply until ctx ends,
// with the mutex unlocked.
func (p *Pool) partLocked(ctx context.Context, l, next *link) {
	if !p.noticesTurns(l) || next.Server.Same(l.Server) {
		return
	}

	ctx, replied := context.WithCancel(ctx)
	defer replied()
	isBack := p.turns.isBack(next.Server.Tenure())
	p.askRoleLocked(l, isBack, func(role scripts.Role) {
		defer replied()
		p.mu.Lock()
		defer p.mu.Unlock()
		switch {
		case role == scripts.Replica:
			p.succession.demoted = l.serverID()
		case role == scripts.Master && isBack:
			p.noteTurnLocked()
		}
	})
	p.resumeLocked()

	p.mu.Unlock()
	<-ctx.Done()
	p.mu.Lock()
}

// noteTurnLocked notes that the address has led back from a master that is still running. The pause of that
// master also stops the clients that have seen too few connections to notice anything.
func (p *Pool) noteTurnLocked() {
	t, now, pause := &p.turns, p.config.Clock.Elapsed(), p.guard(usualCover).Pause
	again := now < t.suspectUntil
	t.suspectUntil = now + 2*pause
	if !again {
		return
	}

	if !t.isLogged {
		t.isLogged = true
		p.wg.Go(func() { p.config.Logger.Warn("node gets no new locks", "node", p.name, "error", errTakesTurns) })
	}
	t.refuseUntil = now + pause
}

// endTurnsLocked logs the first grant after the address has taken turns.
func (p *Pool) endTurnsLocked() {
	if t := &p.turns; t.isLogged && p.config.Clock.Elapsed() >= t.refuseUntil {
		t.isLogged = false
		p.wg.Go(func() { p.config.Logger.Info("node gets new locks again", "node", p.name) })
	}
}

// isWaryLocked reports whether the pool gets no locks from its address for now, which may be because that takes turns.
func (p *Pool) isWaryLocked(l *link, now time.Duration) bool {
	last := p.pause.refused
	paused := last != nil && now < last.began+p.guard(usualCover).Pause
	return (paused || now < p.turns.suspectUntil) && p.noticesTurns(l)
}
