package redlock

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/waiting"
	"github.com/redquorum/go-redlock/pool"
)

// maxSemaphores is how many a Locker remembers. To forget one costs a few commands.
const maxSemaphores = 1024

// semaphores has a Locker's hints about the semaphores that it uses. The zero value is ready.
type semaphores struct {
	mu    sync.Mutex // guards byKey
	byKey map[string]*semaphore
}

// semaphore is what a process knows about the permits of one name, which are numbered from 1.
// Permits are ordinary locks. Everything here only chooses which one to try, and may be wrong.
type semaphore struct {
	locker *Locker
	name   string
	size   int
	key    string // of the queue

	mu       sync.Mutex          // guards what follows
	used     map[int]bool        // permits that this process holds or is trying
	idle     map[int]bool        // permits that nobody wanted when it released them
	rechecks map[int]*time.Timer // by permit, for the latest wake-up that this process has caused
}

// permit is one lock of a semaphore.
type permit struct {
	semaphore *semaphore
	number    int
	claimEnd  time.Duration // by when the claim with which it was offered is over, if there was one
}

func (l *Locker) semaphore(name string, size int) *semaphore {
	all, key := &l.semaphores, scripts.SemaphoreKey(l.config.KeyPrefix+name, size)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byKey[key] == nil {
		if all.byKey == nil || len(all.byKey) >= maxSemaphores {
			all.byKey = map[string]*semaphore{}
		}
		all.byKey[key] = &semaphore{
			locker: l, name: name, size: size, key: key, used: map[int]bool{}, idle: map[int]bool{}, rechecks: map[int]*time.Timer{},
		}
	}
	return all.byKey[key]
}

func (s *semaphore) keyOf(number int) string {
	return scripts.Permit(s.locker.config.KeyPrefix+s.name, number)
}

// guess marks the permit that is most likely to be free as used, and returns it.
func (s *semaphore) guess() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	number := 1 + rand.N(s.size)
	for number = range s.idle {
		break
	}
	for tried := 0; s.used[number] && tried < s.size; tried++ {
		number = 1 + number%s.size
	}
	s.used[number] = true
	delete(s.idle, number)
	return number
}

func (s *semaphore) setUsed(number int, used bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used[number] = used
	delete(s.idle, number)
}

// released wakes a waiter for a permit whose release began at a clock reading. It waits for the
// node's reply, because the process may be about to end, or to ask for the next permit.
func (p *permit) released(ctx context.Context, at time.Duration) {
	s, l := p.semaphore, p.semaphore.locker
	s.setUsed(p.number, false)
	node := l.queueNode(s.key)
	if l.queues.wokeAt(s.keyOf(p.number)) >= at { // The release has woken a waiter for this very lock.
		s.awaitClaim(p.number, s.patience(node))
		return
	}
	// The claim of a near waiter is overridden as well: it has been used by now, or never will be.
	claim := max(p.claimEnd-l.now(), 2*hiccup)
	l.await(ctx, s.offer(node, p.number, scripts.ReturnPermit(s.key, p.number, claim)), time.After(s.patience(node)))
}

// passOn wakes the next waiter for a permit that was offered to a caller who no longer wants it.
func (s *semaphore) passOn(number int) {
	if l := s.locker; l.ops.Enter() {
		defer l.ops.Done()
		s.offer(l.queueNode(s.key), number, scripts.ReturnPermit(s.key, number, time.Hour))
	}
}

// offer sends a script that offers one permit to the queue. The channel is closed after the reply.
func (s *semaphore) offer(node, number int, script *scripts.Call) <-chan struct{} {
	done := make(chan struct{})
	s.send(node, script, func(_ int, r pool.Result) {
		defer close(done)
		switch reply, err := scripts.ParseOffered(r.Reply); {
		case err == nil && reply.Coming > 0:
			s.awaitClaim(number, reply.Coming)
		default:
			s.locker.queues.markQuiet(s.key)
			s.mu.Lock()
			defer s.mu.Unlock()
			if !s.used[number] {
				s.idle[number] = true
			}
		}
	})
	return done
}

// awaitClaim notes that a waiter was woken for a permit, and rechecks the permit when the waiter's
// time is over, because its process may be stopped.
func (s *semaphore) awaitClaim(number int, claim time.Duration) {
	s.locker.queues.markContended(s.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if timer := s.rechecks[number]; timer != nil {
		timer.Reset(waiting.AfterClaim(claim))
	} else {
		s.rechecks[number] = time.AfterFunc(waiting.AfterClaim(claim), func() { s.recheck(number) })
	}
}

// recheck offers a permit again if it is still free.
func (s *semaphore) recheck(number int) {
	l := s.locker
	if !l.ops.Enter() {
		return
	}
	defer l.ops.Done()
	node := l.queueNode(s.key)
	r := s.ask(l.ops.Closing, node, scripts.Survey([]string{s.keyOf(number)}))
	if left, err := scripts.ParseSurvey(r.Reply, 1); err == nil && left[0] == 0 {
		s.offer(node, number, scripts.OfferPermits(s.key, "", []int{number}))
	}
}

// patience returns how long a healthy node may take for a few round trips. Hints are not worth more.
func (s *semaphore) patience(node int) time.Duration {
	return s.locker.queues.claimWindow(node, s.key) + hiccup
}

// ask sends a script to a node. The result has no reply if the node has not given one in time.
func (s *semaphore) ask(ctx context.Context, node int, script *scripts.Call) pool.Result {
	results := make(chan pool.Result, 1)
	s.send(node, script, func(_ int, r pool.Result) { results <- r })
	select {
	case r := <-results:
		return r
	case <-time.After(s.patience(node)):
	case <-ctx.Done():
	case <-s.locker.ops.Closing.Done():
	}
	return pool.Result{}
}

func (s *semaphore) send(node int, script *scripts.Call, to pool.ReceiverFunc) {
	s.locker.nodes[node].Route(script.Key).Start(pool.Call{Script: script, To: to, Node: node, Began: s.locker.now()})
}
