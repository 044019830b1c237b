package pool

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/window"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool/internal/dial"
)

// Before a pool leaves a server that still replies, it asks for its role. A replica has been demoted, so held
// locks may go on from it. A master is a rival of the next server. If the pool has left that one before, the
// address takes turns among them, and no pause can keep their clients apart.

var errTakesTurns = refusal.Transient(errors.New("the address leads to several running masters in turn, each of which " +
	"would grant the same lock; give each server an address of its own"))

// turns notices an address that leads back to a server while another master is still running. Pool.mu guards it.
type turns struct {
	left  []uint64      // The address has led away from these servers. The latest is the last.
	until time.Duration // The pool asks for no new lock before this time.
}

// leave notes that the pool has gone from one server to the next.
func (t *turns) leave(from, to uint64) {
	const remembered = 32
	if from != 0 && from != to {
		t.left = append(t.left[max(len(t.left)-remembered+1, 0):], from)
	}
}

// partLocked asks the server of l for its role, before next replaces it. It waits for the reply until ctx ends,
// with the mutex unlocked. If the address takes turns, that server begins a pause, which also stops the
// clients that have seen too few connections to notice anything.
func (p *Pool) partLocked(ctx context.Context, l, next *link) {
	if !p.noticesTurns(l) || next.Server.Same(l.Server) {
		return
	}

	ctx, replied := context.WithCancel(ctx)
	defer replied()
	isBack := slices.Contains(p.turns.left, next.serverID())
	receive := func(_ int, r Result) {
		defer replied()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.partedLocked(l.serverID(), scripts.ParseRole(r.Reply), isBack)
	}

	question := p.guard(usualCover).Parting(l.Server.Identity().RunID, isBack)
	p.requeueLocked(Call{Script: question, To: ReceiverFunc(receive), Began: p.config.Clock.Elapsed(), Once: true, kind: window.Upkeep, parts: true})
	p.resumeLocked()

	p.mu.Unlock()
	<-ctx.Done()
	p.mu.Lock()
}

// partedLocked takes the role of a server that the pool is leaving. isBack says that it has left the next one before.
func (p *Pool) partedLocked(server uint64, role scripts.Role, isBack bool) {
	if role == scripts.Replica {
		p.succession.demoted = server
	}
	if role != scripts.Master || !isBack {
		return
	}

	now := p.config.Clock.Elapsed()
	if now >= p.turns.until {
		p.wg.Go(func() { p.config.Logger.Warn("node gets no new locks", "node", p.name, "error", errTakesTurns) })
	}
	p.turns.until = now + p.guard(usualCover).Pause
}

// isWaryLocked reports whether the pool gets no locks from its address for now, which may be because that takes turns.
func (p *Pool) isWaryLocked(l *link, now time.Duration) bool {
	last := p.pause.refused
	paused := last != nil && now < last.began+p.guard(usualCover).Pause
	return (paused || now < p.turns.until) && p.noticesTurns(l)
}

// noticesTurns reports whether the pool keeps connecting to an address that may lead anywhere, and can tell its servers apart.
func (s *settings) noticesTurns(l *link) bool {
	return s.config.FailoverGuard > 0 && l.Server.Witnesses() == dial.NoWitnesses && l.serverID() != 0
}
