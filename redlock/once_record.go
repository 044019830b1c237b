package redlock

import (
	"context"
	"time"
	"weak"

	"github.com/redquorum/go-redlock/internal/base/secret"
	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// A runRecord stands for the keys of a job that has begun. Once its lock has ended, they only record the run. Nobody relies on
// them as a lock, so the runner may put them back during any pause, on any node, until the hold is over.
type runRecord struct {
	locker    *Locker
	name, key string
	token     secret.Text
	covered   time.Duration

	// While the lock is held, the rules for held locks apply. Afterwards it must not keep its caller's context in memory.
	lock weak.Pointer[Lock]

	// windowEnd is when the lookout asks once more. A caller that has begun by then can still be waiting for a pause.
	windowEnd time.Duration
	keptUntil time.Duration
}

// keepRecord notes that the job begins.
func (k *Lock) keepRecord() {
	if !k.lease.Guarded {
		return
	}

	timing := k.config.Job()
	k.locker.lookout.addRecord(&runRecord{
		locker: k.locker, name: k.Name(), key: k.keys[0], token: k.token, covered: k.covered, lock: weak.Make(k),
		windowEnd: k.attempt.began + timing.Window, keptUntil: k.attempt.began + timing.Hold(),
	})
}

// sweep looks for the keys on every guarded node.
func (r *runRecord) sweep(sweepReason) func() bool {
	l := r.locker
	var peeks []question
	for node := range l.restoration.guarded.All {
		peeks = append(peeks, l.keyQuestion(node, r.key))
	}
	results := l.ask(context.Background(), peeks...)

	return func() bool {
		told := ^l.restoration.guarded
		for i, result := range results {
			found, err := readKey(result)
			switch {
			case err != nil:
				continue
			case found.Value == scripts.Tombstone: // Whoever breaks the lock of a job wants it to run again.
				l.lookout.removeRecord(r)
				l.runs.forget(r.name)
				return true
			case !found.Held:
				r.restore(peeks[i].call.Node)
			}
			told |= 1 << peeks[i].call.Node
		}
		return l.set.Lists.Quorum(told)
	}
}

// restore puts the key back if the node pauses. If that fails, the lookout finds the pause again.
func (r *runRecord) restore(node int) {
	l := r.locker
	left := r.keptUntil - l.now()
	if k := r.lock.Value(); left < time.Millisecond || (k != nil && k.isValid()) {
		return
	}

	l.ask(context.Background(), question{l.nodes[node].Route(r.key), pool.Call{
		Script: scripts.Restore([]string{r.key}, r.token.Reveal(), left, scripts.Fencing{}).InAnyPause(),
		Node:   node, Pass: &lease.Pass{Promised: config.Unlimited}, Covered: r.covered, OnTime: true,
	}})
}
