package redlock

import (
	"container/heap"
	"math"
	"runtime"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/clock"
)

// An agenda does something to many locks when it is due, one lock at a time, and in that order. So a
// process that lacks the CPU for all of them lets the rest wait, which costs nothing. With a timer
// for each lock, thousands of goroutines would crowd out those that read the replies. All renewals
// would then time out, and their retries would take even more CPU.
type agenda struct {
	clock clock.Clock
	do    func(*Lock) // gets each lock that is due, which is then off the agenda

	mu      sync.Mutex // guards what follows, and the bookings; taken with that of a lock held
	entries entries
	timer   *time.Timer   // nil before its first use
	wakeAt  time.Duration // when the timer fires; 0 if it is not armed
	working bool          // a goroutine is doing what is due, and will arm the timer
}

// A booking is where a lock is on an agenda.
type booking struct {
	lock   *Lock
	number int // one more than its index in the heap; 0 if it is not on the agenda
}

const (
	// lookEvery is how often an agenda looks at the clock: timers stand still while the machine sleeps.
	lookEvery = time.Second
	// inARow is how many locks an agenda sees to before others get to send commands and read replies.
	// It is large, because each busy goroutine of the program gets a time slice then, too.
	inARow = 512
)

// set puts a lock on the agenda, or moves it.
func (a *agenda) set(b *booking, due, now time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if b.number == 0 {
		heap.Push(&a.entries, b)
	}
	if e := &a.entries[b.number-1]; e.due != due {
		e.due = due
		heap.Fix(&a.entries, b.number-1)
	}
	a.armLocked(now)
}

func (a *agenda) remove(b *booking) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if b.number != 0 {
		heap.Remove(&a.entries, b.number-1)
	}
}

func (a *agenda) armLocked(now time.Duration) {
	if a.working || len(a.entries) == 0 {
		return
	}
	next := max(min(a.entries[0].due, now+lookEvery), 1)
	switch {
	case a.timer == nil:
		a.timer = time.AfterFunc(next-now, a.work)
	case a.wakeAt == 0 || next < a.wakeAt:
		a.timer.Reset(next - now)
	default:
		return
	}
	a.wakeAt = next
}

// work does what is due, unless another goroutine is doing that.
func (a *agenda) work() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.working {
		return
	}
	a.working = true
	now := a.clock.Elapsed()
	for done := 1; len(a.entries) > 0 && a.entries[0].due <= now; done++ {
		b := heap.Pop(&a.entries).(*booking)
		a.mu.Unlock()
		if a.do(b.lock); done%inARow == 0 {
			runtime.Gosched()
		}
		now = a.clock.Elapsed()
		a.mu.Lock()
	}
	a.working, a.wakeAt = false, 0
	a.armLocked(now)
}

type entry struct {
	due     time.Duration
	booking *booking
}

// entries is a [heap.Interface], with the entry first that is due first.
type entries []entry

func (h *entries) Len() int           { return len(*h) }
func (h *entries) Less(i, j int) bool { return (*h)[i].due < (*h)[j].due }

func (h *entries) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].booking.number, all[j].booking.number = i+1, j+1
}

// Push adds a booking that is never due.
func (h *entries) Push(added any) {
	b := added.(*booking)
	*h = append(*h, entry{math.MaxInt64, b})
	b.number = len(*h)
}

func (h *entries) Pop() any {
	all := *h
	last := len(all) - 1
	b := all[last].booking
	b.number, all[last], *h = 0, entry{}, all[:last]
	return b
}
