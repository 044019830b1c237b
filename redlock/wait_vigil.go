package redlock

import "context"

// This file is [WithWaitForGuard]: a wait that a pause has used up starts again after it. Meanwhile the caller
// is in no queue, and watches whether a rival runs its job.

// outwaits reports whether the caller keeps its vigil, after a miss has stopped its attempts. A caller that has
// seen the lock taken does not: if the lock guards a scheduled job, that holder has run it.
func (w *wait) outwaits(ctx context.Context, stoppedBy *miss) bool {
	return w.config.WaitForGuard && stoppedBy.Pause > 0 && !w.sawTaken && ctx.Err() == nil
}

// keepVigil makes single attempts during the pause that a miss has met. It returns nothing if the
// caller should begin to wait again.
func (w *wait) keepVigil(ctx context.Context, pause *miss) (*Lock, *miss) {
	w.notePause(pause)
	w.noteLook(pause) // A caller that was queued has made no look of its own.

	for l, last := w.locker, pause; !w.pausedTooLong(last); {
		w.awaitPause(ctx, pause)
		switch {
		case w.isOver(ctx):
			return nil, w.interrupted(ctx, pause)
		case w.vigil.Lapsed(l.now()):
			return nil, last.undecided(unseenRun)
		case l.now() >= pause.pauseEnd:
			return nil, nil
		}

		var k *Lock
		k, last = w.tryOnce(ctx)
		switch {
		case k != nil:
			return k, nil
		case w.sawTaken, last.abort != nil:
			return nil, last
		}

		w.notePause(last)
		if last.Pause > 0 {
			pause = last
		}
	}
	return nil, pause.undecided(pausedAgain)
}

// noteLook shows the vigil the look that has followed an attempt, if there was one.
func (w *wait) noteLook(m *miss) {
	if m.look != nil {
		w.vigil.Looked(w.locker.now(), *m.look)
	}
}

// unlessRepeat passes on the outcome of a wait, but gives up a lock whose job may have run meanwhile.
func (w *wait) unlessRepeat(k *Lock, m *miss) (*Lock, *miss) {
	if k == nil || !w.vigil.Watches() || w.vigil.Accepts(w.locker.now()) {
		return k, m
	}
	k.discard()
	return nil, w.locker.nothingSent("acquire", w.names).undecided(unseenRun)
}
