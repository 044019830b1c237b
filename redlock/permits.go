package redlock

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

const (
	maxSemaphores = 1024        // how many a Locker remembers; to forget one costs a few commands
	inDemandFor   = time.Second // for how long callers begin with the queue after a hand-over
)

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

	failing atomic.Bool // the latest attempt found no quorum, and no survey has since

	mu       sync.Mutex    // guards what follows
	used     map[int]bool  // permits that this process holds or is trying
	idle     map[int]bool  // permits that nobody wanted when it released them
	waiting  int           // how many of its callers wait
	inDemand time.Duration // until when others are taken to be waiting
	checkAt  time.Duration // when a stalled queue is next worth a survey
}

func (l *Locker) semaphore(name string, size int) *semaphore {
	all, key := &l.semaphores, scripts.SemaphoreKey(l.config.KeyPrefix+name, size)
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byKey[key] == nil {
		if all.byKey == nil || len(all.byKey) >= maxSemaphores {
			all.byKey = map[string]*semaphore{}
		}
		all.byKey[key] = &semaphore{locker: l, name: name, size: size, key: key, used: map[int]bool{}, idle: map[int]bool{}}
	}
	return all.byKey[key]
}

// guess marks the permit that is most likely to be free as used, and returns it.
func (s *semaphore) guess() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	permit := 1 + rand.N(s.size)
	for permit = range s.idle {
		break
	}
	for tried := 0; s.used[permit] && tried < s.size; tried++ {
		permit = 1 + permit%s.size
	}
	s.used[permit] = true
	delete(s.idle, permit)
	return permit
}

func (s *semaphore) setUsed(permit int, used bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used[permit] = used
	delete(s.idle, permit)
}

// addWaiting changes the number of callers that wait, and returns it.
func (s *semaphore) addWaiting(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting += n
	return s.waiting
}

// hasQueue reports whether a guess would probably overtake a waiter.
func (s *semaphore) hasQueue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.locker.now() < s.inDemand
}

// claimCheck reports whether the caller is the one of its process to check on a stalled queue.
func (s *semaphore) claimCheck() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.locker.now()
	if now < s.checkAt {
		return false
	}
	s.checkAt = now + maxPermitPause
	return true
}

// passOn wakes the first waiter for a permit that is free. It waits for the reply, because the
// process may be about to end, or to ask for the next permit.
func (s *semaphore) passOn(ctx context.Context, permit int) {
	l := s.locker
	if !l.ops.Enter() {
		return
	}
	defer l.ops.Done()
	reply, _ := s.ask(context.WithoutCancel(ctx), l.queueNode(s.key), scripts.ReturnPermit(s.key, permit))
	s.mu.Lock()
	defer s.mu.Unlock()
	if reply.Woken > 0 {
		s.used[permit], s.inDemand = false, l.now()+inDemandFor
	} else {
		s.used[permit], s.inDemand, s.idle[permit] = false, 0, true
	}
}

// patience returns how long a healthy node may take for a few round trips. Hints are not worth more.
func (s *semaphore) patience(node int) time.Duration {
	return min(4*s.locker.nodes[node].Server(s.key).Stat().RoundTrip, s.locker.config.Node.Timeout) + hiccup
}

// ask sends a script to the queue at a node, and reports whether it replied in time.
func (s *semaphore) ask(ctx context.Context, node int, script *scripts.Call) (scripts.Dispatched, bool) {
	results := make(chan pool.Result, 1)
	s.send(node, script, func(_ int, r pool.Result) { results <- r })
	select {
	case r := <-results:
		reply, err := scripts.ParseDispatch(r.Reply)
		return reply, r.Err == nil && err == nil
	case <-time.After(s.patience(node)):
	case <-ctx.Done():
	case <-s.locker.ops.Closing.Done():
	}
	return scripts.Dispatched{}, false
}

func (s *semaphore) send(node int, script *scripts.Call, to pool.ReceiverFunc) {
	s.locker.nodes[node].Route(script.Key).Start(pool.Call{Script: script, To: to, Node: node, Began: s.locker.now()})
}
