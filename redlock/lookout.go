package redlock

import (
	"context"
	"hash/maphash"
	"sync"
	"time"
	"weak"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// lookout watches guarded nodes for the quiet locks: those that are not renewed automatically, or only rarely,
// and the runs of jobs. Their own commands would show a lost or broken key too late.
//
// Every few seconds, it asks each server whether it pauses, and whether a lock is being broken. Under the
// failover guard, the first question also finds a new master. Only if there is news does the [checker]
// sweep the locks, so their number usually costs the nodes nothing.
type lookout struct {
	locker *Locker
	every  time.Duration

	// mu guards what follows. No other mutex is taken under it.
	mu sync.Mutex

	// A program may rely on a lock without keeping its value, so the first maxPinned are kept in memory. Others
	// may be collected, because a program can leave millions of locks to expire.
	pinned map[lockID]*Lock
	loose  map[lockID]weak.Pointer[Lock]

	timer   *time.Timer   // timer is nil until it is first needed.
	dueAt   time.Duration // dueAt is when the timer fires, or 0 if it is not armed.
	askedAt time.Duration // askedAt is when it has last fired.
}

const maxPinned = 1 << 12

// A lockID is the same for a lock and for those that resume it. It is a hash, because the token is a secret.
type lockID uint64

var lockSeed = maphash.MakeSeed()

func (k *Lock) id() lockID {
	return lockID(maphash.Comparable(lockSeed, [...]string{k.keys[0], k.Token()}))
}

// isQuiet reports whether the lock needs the lookout while it is held.
func (k *Lock) isQuiet() bool {
	return k.lease.Guarded && (!k.config.AutoRenew || k.config.TTL/3 > k.locker.lookout.every || k.config.Scheduled)
}

// add looks out for a lock from now on. The next question comes by the time latest.
func (o *lookout) add(k *Lock, now, latest time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()

	id := k.id()
	o.forgetLocked(id)
	if len(o.pinned) < maxPinned {
		o.pinned[id] = k
	} else {
		o.loose[id] = weak.Make(k)
	}
	o.armLocked(now, latest)
}

// forget stops looking out for a token that another Lock has taken over, or has released.
func (o *lookout) forget(id lockID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forgetLocked(id)
}

// remove is forget for a lock that has ended. One that has resumed it stays.
func (o *lookout) remove(k *Lock) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if id := k.id(); o.pinned[id] == k || o.loose[id].Value() == k {
		o.forgetLocked(id)
	}
}

func (o *lookout) forgetLocked(id lockID) {
	delete(o.pinned, id)
	delete(o.loose, id)
}

// armLocked makes the timer fire within its usual time, and by the time latest. Many jobs share a question.
func (o *lookout) armLocked(now, latest time.Duration) {
	at := min(now+o.every, max(latest, o.askedAt+checkEvery))
	if (o.dueAt != 0 && o.dueAt <= at) || o.locker.isClosed() {
		return
	}

	o.dueAt = at
	if o.timer == nil {
		o.timer = time.AfterFunc(at-now, o.look)
	} else {
		o.timer.Reset(at - now)
	}
}

// stop ends the timer of a Locker that is closed.
func (o *lookout) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.timer != nil {
		o.timer.Stop()
	}
	clear(o.pinned)
	clear(o.loose)
}

// locks returns the locks that still need the lookout, and forgets the others. It ends none, because a lock that
// is left to expire is no loss. latest is when the first of their windows ends.
func (o *lookout) locks(now time.Duration) (needy []*Lock, latest time.Duration) {
	o.mu.Lock()
	all := make([]*Lock, 0, len(o.pinned)+len(o.loose))
	for _, k := range o.pinned {
		all = append(all, k)
	}
	for id, pointer := range o.loose {
		if k := pointer.Value(); k != nil {
			all = append(all, k)
		} else {
			delete(o.loose, id)
		}
	}
	o.mu.Unlock()

	needy, latest = all[:0], config.Unlimited
	for _, k := range all {
		k.mu.Lock()
		isValid, run := k.held && now < k.deadlineLocked(), k.run
		k.mu.Unlock()

		if !isValid && now >= run.keptUntil {
			o.remove(k)
			continue
		}
		needy = append(needy, k)
		if now < run.windowEnd {
			latest = min(latest, run.windowEnd)
		}
	}
	return needy, latest
}

// look asks the nodes for news, if any lock is left.
func (o *lookout) look() {
	l := o.locker
	if !l.ops.Enter() {
		return
	}
	defer l.ops.Done()

	o.mu.Lock()
	now := l.now()
	wasStopped := o.dueAt != 0 && now-o.dueAt > o.every/2 // A pause or a notice may have come and gone.
	o.dueAt, o.askedAt = 0, now
	o.mu.Unlock()

	locks, latest := o.locks(now)
	if len(locks) == 0 {
		return
	}
	o.mu.Lock()
	o.armLocked(now, latest)
	o.mu.Unlock()

	if wasStopped || o.hasNews(locks) {
		l.checker.doubt()
	}
}

// hasNews reports whether a server of the locks pauses, a lock is being broken, or too few nodes can tell.
func (o *lookout) hasNews(locks []*Lock) bool {
	l := o.locker

	var questions []question
	for node := range l.nodes {
		route, call := l.set.RouteOfOwn(node, scripts.ReadNotice)
		questions = append(questions, question{route, pool.Call{Script: call, Node: node}})
	}
	notices := len(questions)

	// One lock speaks for all on its server.
	asked := map[*pool.Pool]bool{}
	for node := range l.restoration.guarded.All {
		for _, k := range locks {
			if server := l.nodes[node].Server(k.keys[0]); !asked[server] {
				asked[server] = true
				questions = append(questions, l.pauseQuestion(node, k.keys[0], shortestCover))
			}
		}
	}

	var failed lease.Set
	for i, r := range l.ask(questions)(context.Background()) {
		var news bool
		var err error
		if i < notices {
			news, err = readNotice(r)
		} else {
			news, err = readPause(r)
		}

		if news {
			return true
		}
		if err != nil {
			failed |= 1 << questions[i].call.Node
		}
	}
	return !l.set.Lists.Quorum(^failed)
}

// readNotice reports whether a lock is being broken.
func readNotice(r pool.Result) (posted bool, err error) {
	found, err := readKey(r)
	return found.Held, err
}
