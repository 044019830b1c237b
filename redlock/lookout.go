package redlock

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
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
// sweep the locks, so the load on the nodes usually does not grow with their number.
type lookout struct {
	locker *Locker
	every  time.Duration

	// mu guards what follows. No other mutex is taken under it.
	mu sync.Mutex

	// A program may rely on a lock without keeping its value, so the first maxPinned are kept in memory. Others
	// may be collected, because a program can leave millions of locks to expire.
	pinned map[lockID]*Lock
	loose  map[lockID]weak.Pointer[Lock]

	records map[*runRecord]struct{} // There are at most maxPinned of these too.

	timer   *time.Timer   // timer is nil until it is first needed.
	dueAt   time.Duration // dueAt is when the timer fires, or 0 if it is not armed.
	askedAt time.Duration // askedAt is when it has last fired.
}

const (
	maxPinned = 1 << 12
	// maxSampled is how many locks one round of [lookout.forgetReleased] asks for.
	maxSampled = 32
)

func (o *lookout) init(l *Locker) {
	o.locker, o.every = l, l.restoration.lookout
	o.pinned, o.loose, o.records = map[lockID]*Lock{}, map[lockID]weak.Pointer[Lock]{}, map[*runRecord]struct{}{}
}

// A lockID is the same for a lock and for those that resume it. It is a hash, because the token is a secret.
type lockID uint64

var lockSeed = maphash.MakeSeed()

func idOf(key, token string) lockID {
	return lockID(maphash.Comparable(lockSeed, [...]string{key, token}))
}

func (k *Lock) id() lockID { return idOf(k.keys[0], k.Token()) }

// isQuiet reports whether the lock needs the lookout while it is held.
func (k *Lock) isQuiet() bool {
	return k.lease.Guarded && (!k.config.AutoRenew || k.config.TTL/3 > k.locker.lookout.every || k.config.Scheduled)
}

// isValid is like [Lock.Err], but ends no lock. One that is left to expire is no loss.
func (k *Lock) isValid() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.held && k.readLocked() < k.deadlineLocked()
}

// add looks out for a lock from now on.
func (o *lookout) add(k *Lock, now time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()

	id := k.id()
	o.forgetLocked(id)
	if len(o.pinned) < maxPinned {
		o.pinned[id] = k
	} else {
		o.loose[id] = weak.Make(k)
	}
	o.armLocked(now, config.Unlimited)
}

func (o *lookout) addRecord(r *runRecord) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.records) < maxPinned {
		o.records[r] = struct{}{}
		o.armLocked(o.locker.now(), r.windowEnd)
	}
}

func (o *lookout) removeRecord(r *runRecord) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.records, r)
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
	clear(o.records)
}

// needy returns the locks and the records that still need the lookout, and forgets the others.
func (o *lookout) needy() ([]*Lock, []*runRecord) {
	o.mu.Lock()
	now := o.locker.now()
	maps.DeleteFunc(o.records, func(r *runRecord, _ struct{}) bool { return now >= r.keptUntil })
	records := slices.Collect(maps.Keys(o.records))

	locks := slices.Collect(maps.Values(o.pinned))
	for id, pointer := range o.loose {
		if k := pointer.Value(); k != nil {
			locks = append(locks, k)
		} else {
			delete(o.loose, id)
		}
	}
	o.mu.Unlock()

	return slices.DeleteFunc(locks, func(k *Lock) bool {
		hasEnded := !k.isValid()
		if hasEnded {
			o.remove(k)
		}
		return hasEnded
	}), records
}

// look asks the nodes for news, if any lock or record is left.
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

	locks, records := o.needy()
	keys, latest := make([]string, 0, len(locks)+len(records)), config.Unlimited
	for _, k := range locks {
		keys = append(keys, k.keys[0])
	}
	for _, r := range records {
		keys = append(keys, r.key)
		if now < r.windowEnd {
			latest = min(latest, r.windowEnd)
		}
	}
	if len(keys) == 0 {
		return
	}

	o.mu.Lock()
	o.armLocked(now, latest)
	o.mu.Unlock()

	switch {
	case wasStopped, o.hasNews(keys):
		l.checker.afterNews.want()
	case len(l.nodes) == 1 && l.checker.afterNews.isIdle():
		o.forgetReleased(locks)
	}
}

// hasNews reports whether a server of the keys pauses, a lock is being broken, or too few nodes can tell.
func (o *lookout) hasNews(keys []string) bool {
	l := o.locker

	var questions []question
	for node := range l.nodes {
		route, call := l.set.RouteOfOwn(node, scripts.ReadNotice)
		questions = append(questions, question{route, pool.Call{Script: call, Node: node}})
	}
	notices := len(questions)

	// One key speaks for all on its server.
	asked := map[*pool.Pool]bool{}
	for node := range l.restoration.guarded.All {
		for _, key := range keys {
			if server := l.nodes[node].Server(key); !asked[server] {
				asked[server] = true
				questions = append(questions, l.pauseQuestion(node, key, shortestCover))
			}
		}
	}

	var failed lease.Set
	for i, r := range l.ask(context.Background(), questions...) {
		read := readPause
		if i < notices {
			read = readNotice
		}

		news, err := read(r)
		if news {
			return true
		}
		if err != nil {
			failed |= 1 << questions[i].call.Node
		}
	}
	return !l.set.Lists.Quorum(^failed)
}

// forgetReleased asks a Locker's only node for some of the locks that nothing renews, and forgets those that are gone. Another
// process may have released them by their token. In the next pause, they would take the key from its holder.
//
// On several nodes, the others show that a lock is gone. This ends no lock, because a hand-over is no loss.
func (o *lookout) forgetReleased(locks []*Lock) {
	l := o.locker
	locks = slices.DeleteFunc(locks, func(k *Lock) bool { return k.config.AutoRenew })
	locks = locks[:min(len(locks), maxSampled)] // Their order is random.

	peeks := make([]question, len(locks))
	for i, k := range locks {
		peeks[i] = l.keyQuestion(0, k.keys[0])
	}

	var gone []*Lock
	var pauses []question
	for i, r := range l.ask(context.Background(), peeks...) {
		if found, err := readKey(r); err == nil && !locks[i].mayBe(found.Value) {
			gone, pauses = append(gone, locks[i]), append(pauses, l.pauseQuestion(0, locks[i].keys[0], shortestCover))
		}
	}

	// A server that has lost the key by accident pauses. Only a question after the peek can rule that out.
	for i, r := range l.ask(context.Background(), pauses...) {
		if isPausing, err := readPause(r); err == nil && !isPausing {
			o.remove(gone[i])
		}
	}
}

// mayBe reports whether a key with that value may be the lock's, or tells of a break that its holder must learn of.
func (k *Lock) mayBe(value string) bool {
	return value == k.Token() || value == scripts.Tombstone || (k.config.Shared && scripts.IsShared(value))
}

// readNotice reports whether a lock is being broken.
func readNotice(r pool.Result) (posted bool, err error) {
	found, err := readKey(r)
	return found.Held, err
}
