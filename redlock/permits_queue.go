package redlock

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// ticket is a caller's place in the queue of a semaphore.
type ticket struct {
	*semaphore
	number  string        // of its listener
	offered chan int      // the permits that it was woken for
	news    chan struct{} // has a value after an offer, or a change of a subscription

	node    int
	process string
	member  string // its name in the queue at node; "" if it has not joined

	place   int  // how many wait before it, unless others have moved the queue
	stalled bool // only its own offers moved the queue between its last two joins
}

// newTicket returns a ticket that is in no queue yet; discard must follow.
func (s *semaphore) newTicket() *ticket {
	t := &ticket{semaphore: s, offered: make(chan int, 4), news: make(chan struct{}, 1)}
	t.number = s.locker.wakeups.listen(func(u wakeup) { t.notify(u.permit) })
	s.addWaiting(1)
	return t
}

// notify does not block. A later survey finds a permit that it drops.
func (t *ticket) notify(permit int) {
	if permit >= 1 && permit <= t.size {
		select {
		case t.offered <- permit:
		default:
		}
	}
	select {
	case t.news <- struct{}{}:
	default:
	}
}

// join enters the queue or stays in it, and returns how many wait before the ticket.
func (t *ticket) join(ctx context.Context, waited time.Duration) (before int, queued bool) {
	l := t.locker
	node := l.queueNode(t.key)
	server := l.nodes[node].Server(t.key)
	process := l.wakeups.process(node, server) //nolint:contextcheck // The subscription outlives this call.
	if node != t.node || process != t.process {
		t.leave()
	}
	if process == "" || process == l.wakeups.mute {
		return 0, false
	}
	if t.member == "" {
		t.node, t.process, t.member = node, process, scripts.PermitWaiter(process, t.number, t.patience(node))
	}
	reply, queued := t.ask(ctx, node, scripts.JoinSemaphore(t.key, t.member, waited))
	t.place, t.stalled = reply.Before, queued && reply.Before >= t.place
	return reply.Before, queued
}

// offer hands free permits to the first waiters, and reports whether the queue has taken them.
func (t *ticket) offer(ctx context.Context, free []int) bool {
	reply, ok := t.ask(ctx, t.node, scripts.OfferPermits(t.key, t.member, free))
	t.place -= reply.Woken
	if reply.Permit != 0 {
		t.notify(reply.Permit)
	}
	return ok
}

func (t *ticket) leave() {
	if t.member != "" {
		t.send(t.node, scripts.LeaveSemaphore(t.key, t.member), func(int, pool.Result) {})
		t.member = ""
	}
}

// discard leaves the queue. A wake-up may be in flight, so the ticket listens a little longer, and
// then passes on what it was offered.
func (t *ticket) discard(ctx context.Context) {
	t.addWaiting(-1)
	t.leave()
	time.AfterFunc(t.patience(t.node), func() {
		t.locker.wakeups.forget(t.number)
		for len(t.offered) > 0 {
			t.passOn(ctx, <-t.offered)
		}
	})
}
