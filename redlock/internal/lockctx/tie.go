package lockctx

import (
	"context"
	"iter"
)

// Lock is a *redlock.Lock.
type Lock interface{ Names() []string }

// tie records that a context ends with a lock. Values also reach contexts that are detached from
// their parent, as by [context.WithoutCancel], so a tie counts only for those with its Done channel.
type tie struct {
	done  <-chan struct{}
	lock  Lock
	outer *tie // the other locks that the context ends with
	above *tie // the nearest tie among the context's ancestors, whether it counts or not
}

type tieKey struct{}

func nearest(ctx context.Context) *tie {
	t, _ := ctx.Value(tieKey{}).(*tie)
	return t
}

func tieOf(ctx context.Context) *tie {
	if t := nearest(ctx); t != nil && t.done == ctx.Done() {
		return t
	}
	return nil
}

// Tie returns ctx with the knowledge that it ends with the lock. ctx must come from [WithCancelCause],
// and the caller cancels it when the lock ends.
func Tie(ctx context.Context, lock Lock) context.Context {
	return context.WithValue(ctx, tieKey{}, &tie{ctx.Done(), lock, tieOf(ctx), nearest(ctx)})
}

// WithCancelCause is [context.WithCancelCause], and keeps what [EndsWith] knows about parent.
func WithCancelCause(parent context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	if t := tieOf(parent); t != nil {
		return context.WithValue(ctx, tieKey{}, &tie{ctx.Done(), t.lock, t.outer, t.above}), cancel
	}
	return ctx, cancel
}

// EndsWith yields the locks whose end is certain to end ctx. There may be others.
func EndsWith(ctx context.Context) iter.Seq[Lock] {
	return func(yield func(Lock) bool) {
		for t := tieOf(ctx); t != nil; t = t.outer {
			if !yield(t.lock) {
				return
			}
		}
	}
}

// Under yields the locks from whose contexts ctx is derived, even if it is detached from them or has
// a deadline of its own. They may have ended.
func Under(ctx context.Context) iter.Seq[Lock] {
	return func(yield func(Lock) bool) {
		for t := nearest(ctx); t != nil; t = t.above {
			if !yield(t.lock) {
				return
			}
		}
	}
}
