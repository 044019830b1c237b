package redlock

import "context"

// A follower is a context that is to end with something else: a lock, or Shutdown.
type follower struct {
	done   <-chan struct{} // done is set if the context follows a lock.
	cancel context.CancelCauseFunc
	index  int // index is the follower's position in its set.
}

// followers is a set, which its owner's mutex guards. Each call of Do joins two of them, and a map or
// [context.AfterFunc] would cost it several times as much.
type followers []*follower

func (s *followers) add(f *follower) { f.index, *s = len(*s), append(*s, f) }

// remove does nothing if f is no longer in the set.
func (s *followers) remove(f *follower) {
	all, last := *s, len(*s)-1
	if f.index <= last && all[f.index] == f {
		all[f.index], all[last].index = all[last], f.index
		all[last], *s = nil, all[:last]
	}
}

// cancel ends all contexts, and empties the set.
func (s *followers) cancel(cause error) {
	for _, f := range *s {
		f.cancel(cause)
	}
	*s = nil
}
