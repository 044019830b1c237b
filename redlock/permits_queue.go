package redlock

import (
	"cmp"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/waiting"
)

const (
	// lookInterval is how often a line that keeps moving asks to look for permits that no release
	// has announced. Its heads never sleep long enough to do that by themselves.
	lookInterval = time.Second
	// oldPermits is how many permits the versions without a semaphore's queue use at most.
	oldPermits = 32
)

// permitPlace is the one place of a local queue in the queue of a semaphore. It outlasts the heads,
// and can be woken for several permits at once. Only the head uses it; listeners send to its channels.
type permitPlace struct {
	semaphore *semaphore
	waiter    *waiter
	offers    chan int      // the permits that are claimed for this process
	looks     chan struct{} // has a value if the queue's node has asked the head to survey the permits
	askedAt   time.Duration // when a join last said that the head is ready for that
	ended     atomic.Bool   // the local queue is empty

	asLock *waiter      // its place in the queue of one permit; nil until it needs one
	wanted atomic.Int32 // the number of that permit
}

func (s *semaphore) newPlace() *permitPlace {
	p := &permitPlace{semaphore: s, offers: make(chan int, s.size), looks: make(chan struct{}, 1), askedAt: s.locker.now()}
	p.waiter = &waiter{events: make(chan waiting.Event, 4), forPermits: true, look: func() {
		select {
		case p.looks <- struct{}{}:
		default:
		}
	}}
	p.waiter.number = s.locker.wakeups.listen(func(u wakeup) {
		if u.called {
			p.receive(u.permit)
		} else {
			p.waiter.notify(wakeupEvent(u))
		}
	})
	return p
}

// receive takes an offer, and does not block. A later survey finds a permit that it drops.
func (p *permitPlace) receive(number int) {
	if number >= 1 && number <= p.semaphore.size {
		select {
		case p.offers <- number:
		default:
		}
	}
	if ops := p.semaphore.locker.ops; p.ended.Load() && ops.Enter() {
		go func() { // A listener must not send.
			defer ops.Done()
			p.passOn()
		}()
	}
}

func (p *permitPlace) hasOffers() bool { return len(p.offers) > 0 }

// nextOffer returns a permit that was offered, or 0.
func (p *permitPlace) nextOffer() int {
	select {
	case number := <-p.offers:
		return number
	default:
		return 0
	}
}

// join enters the queue for so many callers, or stays in it.
func (p *permitPlace) join(node int, waited time.Duration, callers int, recheck bool) bool {
	s, q := p.semaphore, &p.semaphore.locker.queues
	if !q.seat(p.waiter, s.key, node) {
		return false
	}
	now := s.locker.now()
	mayLook := recheck || now >= p.askedAt+lookInterval
	if mayLook {
		p.askedAt = now
	}
	q.send(node, scripts.JoinSemaphore(s.key, p.waiter.member, waited, callers, mayLook), s.key, p.waiter)
	return true
}

// look surveys the permits in the background, and offers the free ones to the first waiters, which
// may be our own callers. Without a queue, our callers get them. It goes on if the head does not wait
// for the result, because the waiters behind it rely on that.
func (p *permitPlace) look(callers int) <-chan survey {
	s, l, result := p.semaphore, p.semaphore.locker, make(chan survey, 1)
	if !l.ops.Enter() {
		return nil
	}
	queued, node, member := p.waiter.key != "", p.waiter.node, p.waiter.member
	go func() {
		defer l.ops.Done()
		found := s.survey(l.ops.Closing)
		own := found.free[:min(len(found.free), callers)]
		if queued && len(own) > 0 {
			r := s.ask(l.ops.Closing, node, scripts.OfferPermits(s.key, member, found.free))
			if reply, err := scripts.ParseOffered(r.Reply); err == nil {
				own, found.expiry = reply.Own, min(found.expiry, cmp.Or(reply.Coming, found.expiry))
			}
		}
		for _, number := range own {
			p.receive(number)
		}
		result <- found
	}()
	return result
}

// awaitAsLock also waits for one permit in its own queue. Older versions and callers that lock a
// permit by its name hand over there, and might never leave one free. The join wakes nobody: a
// permit that is free may be claimed for another process.
func (p *permitPlace) awaitAsLock(waited time.Duration) {
	s, l := p.semaphore, p.semaphore.locker
	if p.asLock == nil {
		p.asLock = &waiter{suffix: scripts.PermitSuffix}
		p.asLock.number = l.wakeups.listen(func(u wakeup) {
			if u.called && !u.admitted {
				p.receive(int(p.wanted.Load()))
			}
		})
	}
	number := 1 + rand.N(min(s.size, oldPermits))
	p.wanted.Store(int32(number)) //nolint:gosec // It is small.
	l.queues.join(p.asLock, s.keyOf(number), l.queueNode(s.keyOf(number)), waited, time.Millisecond)
}

func (p *permitPlace) leaveLockQueue() {
	if p.asLock != nil {
		p.semaphore.locker.queues.leave(p.asLock)
	}
}

// withdraw leaves the queues at the nodes.
func (p *permitPlace) withdraw() {
	p.leaveLockQueue()
	p.semaphore.locker.queues.leave(p.waiter)
}

// end leaves the queues, and passes on what was offered. A wake-up may be in flight, so the place
// listens a little longer.
func (p *permitPlace) end() {
	s := p.semaphore
	p.withdraw()
	p.ended.Store(true)
	p.passOn()
	time.AfterFunc(s.patience(p.waiter.node), func() {
		s.locker.wakeups.forget(p.waiter.number)
		if p.asLock != nil {
			s.locker.wakeups.forget(p.asLock.number)
		}
	})
}

func (p *permitPlace) passOn() {
	for number := p.nextOffer(); number != 0; number = p.nextOffer() {
		p.semaphore.passOn(number)
	}
}
