package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

// How long contenders work under the lock, and how long they pause afterwards at the most.
const (
	minWork = 10 * time.Millisecond
	maxWork = 60 * time.Millisecond
	maxIdle = 40 * time.Millisecond
)

// resource is what the lock guards: a counter that two holders at once would spoil, and a door at which they would meet.
type resource struct {
	timeline *timeline
	inside   atomic.Pointer[visit]
	counter  atomic.Int64
	visits   atomic.Int64 // that have raised the counter
	meetings atomic.Int64
	failure  atomic.Pointer[error] // the last
}

// visit is a holder inside.
type visit struct {
	contender int
	until     time.Duration // the end of the lock's validity
}

// contend acquires the lock again and again, until ctx ends.
func (r *resource) contend(ctx context.Context, contender int, l *redlock.Locker, name string) {
	for ctx.Err() == nil {
		k, err := l.Acquire(ctx, name)
		if err == nil {
			r.use(contender, k)
			err = k.Release(context.WithoutCancel(ctx)) // the end of the demo is no reason to keep the lock
		}
		if err != nil {
			r.failure.Store(&err)
		}
		rest(ctx, rand.N(maxIdle))
	}
}

// use raises the counter by one, in two steps with all of the work in between: whoever else raises it meanwhile is
// overwritten. The steps themselves are atomic, so that a broken lock shows, and not undefined behaviour.
func (r *resource) use(contender int, k *redlock.Lock) {
	left := k.Validity() // first, so that the end is never earlier than what the holder believes
	me := &visit{contender, r.timeline.now() + left}
	// Somebody whose lock has run out may not have left yet. All they must not do is write.
	if other := r.inside.Swap(me); other != nil && r.timeline.now() < other.until {
		r.meetings.Add(1)
		r.timeline.tell("HELD TWICE: %s met %s", label(contender), label(other.contender))
	}
	defer r.inside.CompareAndSwap(me, nil)
	defer r.timeline.holds(contender)()

	counter := r.counter.Load()
	select {
	case <-time.After(minWork + rand.N(maxWork-minWork)):
	case <-k.Done():
	}

	if k.Err() == nil {
		r.counter.Store(counter + 1)
		r.visits.Add(1)
	}
}

// verdict says whether the lock was ever held twice at once. No holder at all proves nothing.
func (r *resource) verdict() (text string, ok bool) {
	visits, counter, meetings := r.visits.Load(), r.counter.Load(), r.meetings.Load()
	evidence := fmt.Sprintf("%d holders raised the counter to %d, and met another holder %d times", visits, counter, meetings)
	switch failure := r.failure.Load(); {
	case counter != visits || meetings > 0:
		return "VERDICT: THE LOCK WAS HELD TWICE\n  " + evidence, false
	case visits > 0:
		return "VERDICT: the lock was never held twice\n  " + evidence, true
	case failure != nil:
		return fmt.Sprintf("VERDICT: none, since nobody ever held the lock: %q", (*failure).Error()), false
	}
	return "VERDICT: none, since nobody ever held the lock", false
}
