package redlock

import (
	"hash/fnv"
	"math"
	"regexp"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/waiting"
	"github.com/redquorum/go-redlock/pool"
)

// queues sends the commands for the queues on the nodes, and remembers which keys are contended.
// Package waiting explains how the queues are used.
type queues struct {
	locker *Locker

	mu        sync.Mutex                   // guards what follows; taken with that of a lock held, never the other way round
	full      map[*pool.Pool]time.Duration // until when waiters avoid a server that refuses all writes
	contended map[string]time.Duration     // until when callers who want a key begin with its queue
	looks     map[string]*time.Timer       // by key, after the latest call (see follow)
	passed    map[string]time.Duration     // when our release has called somebody
}

// isFull reports whether the server has refused writes a short time ago.
func (q *queues) isFull(p *pool.Pool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	until, known := q.full[p]
	return known && q.locker.now() < until
}

// waiter is the head of a line (see lines), and its place in a queue.
type waiter struct {
	number string
	events chan waiting.Event
	// Where it queues, if key is not empty. Used by the caller only.
	key     string
	node    int
	process string        // our name at the node
	member  string        // its name there
	needs   time.Duration // how long it needs to come
	polls   time.Duration // it tries about so often by itself, if it cannot be called
}

// notify does not block. What is lost is found out later.
func (w *waiter) notify(e waiting.Event) {
	select {
	case w.events <- e:
	default:
	}
}

// refusesWrites finds the errors of a node that keeps no queue for anybody.
var refusesWrites = regexp.MustCompile("OOM command|Out of memory|MISCONF|NOREPLICAS|READONLY")

// fullFor is for how long waiters queue elsewhere after such an error.
const fullFor = time.Minute

// newWaiter returns a waiter, which listens until [wakeups.forget] is called with its number.
func (q *queues) newWaiter(polls time.Duration) *waiter {
	w := &waiter{events: make(chan waiting.Event, 4), polls: min(polls, waiting.ContendedFor)}
	w.number = q.locker.wakeups.listen(func(u wakeup) { w.notify(wakeupEvent(u)) })
	return w
}

// join puts the waiter into the queue of a key, or keeps it there. It does not wait for the node, and returns false if we
// have no name there yet. With quiet, others hold the lock even if the key is free there, and nobody is called for so long.
func (q *queues) join(w *waiter, key string, node int, waited, quiet time.Duration) bool {
	process, timeout := q.locker.wakeups.process(node, q.locker.nodes[node].Server(key)), q.callTimeout(node, key)
	needs := timeout
	if process == q.locker.wakeups.mute {
		needs = max(needs, w.polls)
	}
	if w.key != key || w.node != node || process != "" && w.process != process || needs > 2*w.needs {
		q.leave(w)
	}
	if process == "" {
		return false
	}
	if w.key == "" {
		w.member, w.needs = scripts.Waiter(process, w.number, needs), needs
	}
	w.key, w.node, w.process = key, node, process
	q.send(node, scripts.Join(key, w.member, waited, max(quiet, timeout), quiet > 0), key, w)
	return true
}

// leave takes the waiter out of its queue. If it was called for nothing, the next is called.
func (q *queues) leave(w *waiter) {
	if w.key != "" {
		q.send(w.node, scripts.Leave(w.key, w.member, q.callTimeout(w.node, w.key)), w.key, nil)
		w.key = ""
	}
}

// send sends a script for the queue of a key. The waiter gets the reply, if it is not nil.
func (q *queues) send(node int, script *scripts.Call, key string, w *waiter) {
	deliver := func(node int, r pool.Result) {
		place, err := scripts.ParseJoin(r.Reply) // of no reply it makes an error, too
		switch {
		case place.Called:
			q.follow(key, node, place.Coming)
		case place.Left > 0:
			q.cancelLook(key)
		case r.Err != nil && refusesWrites.MatchString(r.Err.Error()):
			p := q.locker.nodes[node].Server(key)
			q.mu.Lock()
			forgetClosed(q.full)
			q.full[p] = q.locker.now() + fullFor
			q.mu.Unlock()
		}
		if w != nil {
			w.notify(joinEvent(place, err))
		}
	}
	q.locker.nodes[node].Route(key).Start(pool.Call{Script: script, To: lateReceiver{deliver}, Node: node, Began: q.locker.now()})
}

// lateReceiver takes late replies, so that the pool also sends to a node that owes some. It still learns who has left, and
// calls nobody in vain afterwards.
type lateReceiver struct{ pool.ReceiverFunc }

func (lateReceiver) Late(int) {}

// follow makes sure that somebody comes after a call: a process that was stopped is called in vain.
func (q *queues) follow(key string, node int, timeout time.Duration) {
	q.cancelLook(key) // only the latest call counts
	look := q.look(key, 1<<node, waiting.AfterClaim(timeout))
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.looks, key, look)
}

// look makes nodes call a waiter after a pause, if the key is free and nobody is on the way.
func (q *queues) look(key string, nodes lease.Set, pause time.Duration) *time.Timer {
	return time.AfterFunc(pause, func() {
		if q.locker.ops.Enter() {
			defer q.locker.ops.Done()
			for node := range nodes.All {
				q.send(node, scripts.Look(key, q.callTimeout(node, key)), key, nil)
			}
		}
	})
}

// cancelLook stops the timer of follow: somebody has come, or was called later.
func (q *queues) cancelLook(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if look := q.looks[key]; look != nil {
		look.Stop()
	}
}

// callTimeout returns how long a waiter that was called may take to come: four usual round trips.
func (q *queues) callTimeout(node int, key string) time.Duration {
	return waiting.ClaimWindow(q.locker.nodes[node].Server(key).Stat().RoundTrip, q.locker.config.Node.Timeout)
}

// releaseCalled notes that a release of ours has called a waiter, who has so long to come.
func (q *queues) releaseCalled(key string, node int, timeout time.Duration) {
	q.markContended(key)
	q.follow(key, node, timeout)
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.passed, key, q.locker.now())
}

// markContended notes that others want the lock on a key.
func (q *queues) markContended(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.contended, key, q.locker.now()+waiting.ContendedFor)
}

// passedAt returns when we last learnt that a release of ours had called somebody; long ago, if we know of none.
func (q *queues) passedAt(key string) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if at, known := q.passed[key]; known {
		return at
	}
	return -waiting.ContendedFor
}

// remember bounds the memory: to have forgotten something costs a command.
func remember[V any](all map[string]V, key string, value V) {
	if len(all) >= 1<<16 {
		clear(all)
	}
	all[key] = value
}

// isContended reports whether others wanted the lock on a key a moment ago.
func (q *queues) isContended(key string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	until, known := q.contended[key]
	return known && q.locker.now() < until
}

// queueNodes returns the nodes where the waiters for a key queue: ours, and the usual one, of clients that reach all nodes.
// They are chosen by rendezvous hashing: keys are spread over the nodes, and all clients that know the same servers choose
// alike, by whatever address. We leave out nodes that do not reply in time, refuse writes or cannot call our waiters.
// Others may well queue at a node that has never replied to us.
func (l *Locker) queueNodes(key string, avoided waiting.Nodes) (ours, usual int) {
	of, most, reached, fallback := hash(key), uint64(0), uint64(0), uint64(0)
	for i, n := range l.nodes {
		p := n.Server(key)
		stat, lost := p.Stat(), l.wakeups.lost(p)
		server := stat.Identity.Server
		if server == 0 {
			server = hash(p.Host())
		}
		weight := (of ^ server) * 0x9e3779b97f4a7c15
		away := avoided.Has(i) || stat.State == pool.Suspect || l.queues.isFull(p)
		if !away && !lost && weight >= reached {
			ours, reached = i, weight
		} else if !away && reached == 0 && weight >= fallback { // no node can call us
			ours, fallback = i, weight
		}
		if (away || lost) && stat.Connects == 0 {
			weight = math.MaxUint64
		}
		if weight >= most {
			usual, most = i, weight
		}
	}
	return ours, usual
}

func (l *Locker) queueNode(key string) int {
	ours, _ := l.queueNodes(key, 0)
	return ours
}

// hash is the same for all clients.
func hash(s string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // it returns no error
	return h.Sum64()
}
