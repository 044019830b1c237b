package redlock

import (
	"hash/fnv"
	"math"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/refusal"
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
	rechecks  map[string]*time.Timer       // by key, for the latest wake-up
	woke      map[string]time.Duration     // when our release last woke a waiter
}

// isFull reports whether the server has refused writes a short time ago.
func (q *queues) isFull(p *pool.Pool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	until, known := q.full[p]
	return known && q.locker.now() < until
}

// waiter is the head of a local queue (see localQueues), and its place in a queue.
type waiter struct {
	number string
	suffix string // follows the number in a queue
	events chan waiting.Event

	forPermits bool   // it waits in the queue of a semaphore
	look       func() // called if the reply to its join asks it to look for free permits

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

// fullFor is for how long waiters queue elsewhere after a node has refused all writes.
const fullFor = time.Minute

// newWaiter returns a waiter, which listens until [wakeups.forget] is called with its number.
func (q *queues) newWaiter(c *config.Lock) *waiter {
	w := &waiter{events: make(chan waiting.Event, 4), polls: min(c.MaxDelay, waiting.ContendedFor)}
	if c.Shared {
		w.suffix = scripts.ReaderSuffix
	}
	w.number = q.locker.wakeups.listen(func(u wakeup) { w.notify(wakeupEvent(u)) })
	return w
}

// join puts the waiter into the queue of a lock, or keeps it there. It does not wait for the node, and returns false if we
// have no name there yet. With quiet, others hold the lock even if the key is free there, and nobody is woken for so long.
func (q *queues) join(w *waiter, key string, node int, waited, quiet time.Duration) bool {
	if !q.seat(w, key, node) {
		return false
	}
	q.send(node, scripts.Join(key, w.member, waited, max(quiet, q.claimWindow(node, key)), quiet > 0), key, w)
	return true
}

// seat gives the waiter its name in the queue of a key at a node, and leaves any other queue. It
// returns false if the waiter cannot queue there yet.
func (q *queues) seat(w *waiter, key string, node int) bool {
	process, needs := q.locker.wakeups.process(node, q.locker.nodes[node].Server(key)), q.claimWindow(node, key)
	switch mute := process == q.locker.wakeups.mute; {
	case mute && w.forPermits:
		process = "" // An offer would be lost on a waiter that cannot be told which permit it is.
	case mute:
		needs = max(needs, w.polls)
	case w.forPermits:
		needs += hiccup // An unused claim holds up only one of the permits, so it can be generous.
	}
	if w.key != key || w.node != node || process != "" && w.process != process || needs > 2*w.needs {
		q.leave(w)
	}
	if process == "" {
		return false
	}
	if w.key == "" {
		w.member, w.needs = scripts.Waiter(process, w.number+w.suffix, needs), needs
	}
	w.key, w.node, w.process = key, node, process
	return true
}

// leave takes the waiter out of its queue. An unused turn for a lock goes to the next waiter.
func (q *queues) leave(w *waiter) {
	switch {
	case w.key == "":
	case w.forPermits:
		q.send(w.node, scripts.LeaveSemaphore(w.key, w.member), w.key, nil)
	default:
		q.send(w.node, scripts.Leave(w.key, w.member, q.claimWindow(w.node, w.key)), w.key, nil)
	}
	w.key = ""
}

// send sends a script for the queue of a key. The waiter gets the reply, if it is not nil.
func (q *queues) send(node int, script *scripts.Call, key string, w *waiter) {
	deliver := func(node int, r pool.Result) {
		place, err := scripts.ParseJoin(r.Reply) // of no reply it makes an error, too
		switch kind := refusal.Of(r.Err); {
		case place.Called:
			q.scheduleRecheck(key, node, place.Coming)
		case place.Left > 0:
			q.cancelRecheck(key)
		case kind == refusal.Unwritable, kind == refusal.ReadOnly:
			p := q.locker.nodes[node].Server(key)
			q.mu.Lock()
			forgetClosed(q.full)
			q.full[p] = q.locker.now() + fullFor
			q.mu.Unlock()
		}
		if w != nil {
			if place.Look && w.look != nil {
				w.look()
			}
			w.notify(joinEvent(place, err))
		}
	}
	q.locker.nodes[node].Route(key).Start(pool.Call{Script: script, To: lateReceiver{deliver}, Node: node, Began: q.locker.now()})
}

// lateReceiver takes late replies, so that the pool also sends to a node that owes some. It still learns who has left, and
// calls nobody in vain afterwards.
type lateReceiver struct{ pool.ReceiverFunc }

func (lateReceiver) Late(int) {}

// scheduleRecheck rechecks the queue after a claim, because the woken process may be stopped.
func (q *queues) scheduleRecheck(key string, node int, timeout time.Duration) {
	q.cancelRecheck(key) // only the latest wake-up counts
	recheck := q.recheck(key, 1<<node, waiting.AfterClaim(timeout))
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.rechecks, key, recheck)
}

// recheck makes the nodes wake a waiter after a pause, if the key is free and unclaimed.
func (q *queues) recheck(key string, nodes lease.Set, pause time.Duration) *time.Timer {
	return time.AfterFunc(pause, func() {
		if q.locker.ops.Enter() {
			defer q.locker.ops.Done()
			for node := range nodes.All {
				q.send(node, scripts.Look(key, q.claimWindow(node, key)), key, nil)
			}
		}
	})
}

// cancelRecheck stops the scheduled recheck, because its claim has been used or replaced.
func (q *queues) cancelRecheck(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if recheck := q.rechecks[key]; recheck != nil {
		recheck.Stop()
	}
}

// claimWindow returns how long a woken waiter may take to reach the node.
func (q *queues) claimWindow(node int, key string) time.Duration {
	return waiting.ClaimWindow(q.locker.nodes[node].Server(key).Stat().RoundTrip, q.locker.config.Node.Timeout)
}

// releaseWoke notes that a release of ours has woken a waiter, whose claim lasts for timeout.
func (q *queues) releaseWoke(key string, node int, timeout time.Duration) {
	q.markContended(key)
	q.scheduleRecheck(key, node, timeout)
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.woke, key, q.locker.now())
}

// markContended notes that others want the lock on a key.
func (q *queues) markContended(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.contended, key, q.locker.now()+waiting.ContendedFor)
}

// markQuiet notes that nobody waits for a key.
func (q *queues) markQuiet(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.contended, key)
}

// wokeAt returns when we last learnt that a release of ours had woken a waiter; long ago, if we know of none.
func (q *queues) wokeAt(key string) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if at, known := q.woke[key]; known {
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
// alike, by whatever address. We leave out nodes that do not reply in time, refuse writes or cannot wake our waiters,
// and the avoided ones. Others may well queue at a node that has never replied to us.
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
