// Package timers runs many timers on one goroutine.
package timers

import (
	"container/heap"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/clock"
)

// A Queue calls Do for each item at its due time, earliest first, on one goroutine. A process that
// lacks the CPU for all of them then lets the rest wait, which costs nothing. For example, with a runtime
// timer for each lock, thousands of goroutines would crowd out those that read the replies. All renewals
// would time out, and their retries would take even more CPU.
type Queue[T any] struct {
	Clock clock.Clock
	Do    func(T) // Do gets each item that is due. The item's timer is then no longer set.

	// mu guards the fields below, and the timers. It may be taken under the mutex of an item.
	mu      sync.Mutex
	entries entries[T]
	wake    *time.Timer   // wake is nil before its first use.
	wakeAt  time.Duration // wakeAt is when wake fires, or 0 if it is not armed.
	working bool          // A goroutine is doing what is due, and will arm wake.
}

// A Timer is the entry of one item in a queue.
type Timer[T any] struct {
	Item     T
	position int // position is one more than the timer's index in the heap, or 0 if it is not set.
}

const (
	// pollEvery is how often a queue reads the clock: timers stand still while the machine sleeps.
	pollEvery = time.Second
	// batch is how many items a queue handles before others get to send commands and read replies.
	// It is large, because each busy goroutine of the program gets a time slice then, too.
	batch = 512
)

// Set sets a timer, or moves it.
func (q *Queue[T]) Set(t *Timer[T], due, now time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.position == 0 {
		heap.Push(&q.entries, t)
	}
	if e := &q.entries[t.position-1]; e.due != due {
		e.due = due
		heap.Fix(&q.entries, t.position-1)
	}
	q.armLocked(now)
}

// Remove stops a timer, if it is set.
func (q *Queue[T]) Remove(t *Timer[T]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.position != 0 {
		heap.Remove(&q.entries, t.position-1)
	}
}

// Items returns the items whose timers are set, in no order.
func (q *Queue[T]) Items() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := make([]T, len(q.entries))
	for i, e := range q.entries {
		items[i] = e.timer.Item
	}
	return items
}

func (q *Queue[T]) armLocked(now time.Duration) {
	if q.working || len(q.entries) == 0 {
		return
	}
	// The time is at least 1, because a wakeAt of 0 means that wake is not armed.
	next := max(min(q.entries[0].due, now+pollEvery), 1)
	switch {
	case q.wake == nil:
		q.wake = time.AfterFunc(next-now, q.work)
	case q.wakeAt == 0 || next < q.wakeAt:
		q.wake.Reset(next - now)
	default:
		return
	}
	q.wakeAt = next
}

// work does what is due, unless another goroutine is doing that.
func (q *Queue[T]) work() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.working {
		return
	}
	q.working = true

	now := q.Clock.Elapsed()
	for done := 1; len(q.entries) > 0 && q.entries[0].due <= now; done++ {
		t := heap.Pop(&q.entries).(*Timer[T])
		q.mu.Unlock()
		q.Do(t.Item)
		if done%batch == 0 {
			runtime.Gosched()
		}
		now = q.Clock.Elapsed()
		q.mu.Lock()
	}

	q.working, q.wakeAt = false, 0
	q.armLocked(now)
}

type entry[T any] struct {
	due   time.Duration
	timer *Timer[T]
}

// entries is a [heap.Interface], with the entry first that is due first.
type entries[T any] []entry[T]

func (h *entries[T]) Len() int           { return len(*h) }
func (h *entries[T]) Less(i, j int) bool { return (*h)[i].due < (*h)[j].due }

func (h *entries[T]) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].timer.position, all[j].timer.position = i+1, j+1
}

// Push adds a timer that is never due.
func (h *entries[T]) Push(added any) {
	t := added.(*Timer[T])
	*h = append(*h, entry[T]{math.MaxInt64, t})
	t.position = len(*h)
}

func (h *entries[T]) Pop() any {
	all := *h
	last := len(all) - 1
	t := all[last].timer
	t.position, all[last], *h = 0, entry[T]{}, all[:last]
	return t
}
