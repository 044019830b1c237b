package pool

import (
	"math/bits"
	"slices"
	"time"
)

// queue is a FIFO of calls.
type queue struct {
	calls []Call
	head  int
}

func (q *queue) len() int { return len(q.calls) - q.head }

// all returns the calls, oldest first.
func (q *queue) all() []Call { return q.calls[q.head:] }

func (q *queue) push(c Call) {
	if q.head > len(q.calls)/2 && len(q.calls) == cap(q.calls) {
		// Move to the front rather than grow: that is less than what was popped since the last time.
		n := copy(q.calls, q.calls[q.head:])
		clear(q.calls[n:])
		q.calls, q.head = q.calls[:n], 0
	}
	q.calls = append(q.calls, c)
}

func (q *queue) pop() (c Call, ok bool) {
	if q.len() == 0 {
		return Call{}, false
	}
	c = q.calls[q.head]
	q.calls[q.head] = Call{} // or what it refers to would stay in memory
	q.head++
	if q.head == len(q.calls) {
		q.calls, q.head = q.calls[:0], 0
	}
	return c, true
}

// take returns all calls, oldest first, and leaves the queue empty.
func (q *queue) take() []Call {
	calls := q.all()
	q.calls, q.head = nil, 0
	return calls
}

// backlog holds the calls that are to be sent. The first of its first three queues that is not empty
// has the next.
type backlog [4]queue

const (
	resends = iota // must be sent again; calls that were started later stay behind them
	upkeep         // renewals and releases, which go before new locks
	acquisitions
	unproven // calls from the first two that wait for a proof, and must not hold up releases
)

func (b *backlog) len() int {
	return b[resends].len() + b[upkeep].len() + b[acquisitions].len() + b[unproven].len()
}

func (b *backlog) push(c Call) {
	if c.acquires() {
		b[acquisitions].push(c)
	} else {
		b[upkeep].push(c)
	}
}

// peek returns the call that pop would return, or nil.
func (b *backlog) peek() *Call {
	for i := range unproven {
		if calls := b[i].all(); len(calls) > 0 {
			return &calls[0]
		}
	}
	return nil
}

// pop returns the next call. There must be one.
func (b *backlog) pop() Call {
	for i := range acquisitions {
		if c, ok := b[i].pop(); ok {
			return c
		}
	}
	c, _ := b[acquisitions].pop()
	return c
}

func (b *backlog) take() []Call {
	return slices.Concat(b[unproven].take(), b[resends].take(), b[upkeep].take(), b[acquisitions].take())
}

// takeIf removes the calls that match, and returns them.
func (b *backlog) takeIf(matches func(*Call) bool) (taken []Call) {
	for i := range b {
		for range b[i].len() {
			if c, _ := b[i].pop(); matches(&c) {
				taken = append(taken, c)
			} else {
				b[i].push(c)
			}
		}
	}
	return taken
}

// favour moves one acquisition to the front when not all can be sent in time. It chooses by the last digits of Began,
// which are as good as random but the same for all nodes of an operation. So some operations get a quorum. If each
// node had its own choice, most operations would get one vote. Calls with a deadline before late are not chosen, and
// there is no choice if even the newest has one.
func (b *backlog) favour(late time.Duration) {
	calls := b[acquisitions].all()
	if len(calls) == 0 || b.len() > len(calls) || !calls[0].To.Wanted() || calls[len(calls)-1].deadline < late {
		return // no acquisition is sent next
	}
	best := 0
	for i := range calls {
		if c := &calls[i]; c.deadline >= late && bits.Reverse64(uint64(c.Began)) > bits.Reverse64(uint64(calls[best].Began)) {
			best = i
		}
	}
	calls[0], calls[best] = calls[best], calls[0]
}
