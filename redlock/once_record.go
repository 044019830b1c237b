package redlock

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// Once the lock of a job has ended, its keys only record the run. Nobody relies on them as a lock, so the runner may put
// them back during any pause, on any node, until the hold is over. Before that, the rules for held locks apply.

// A runRecord has the times of a run whose keys its runner restores.
type runRecord struct {
	// windowEnd is when the lookout asks once more. A caller that has begun by then can still be waiting for a pause.
	windowEnd time.Duration
	keptUntil time.Duration
}

// keepRecord notes that the job begins.
func (k *Lock) keepRecord() {
	if !k.lease.Guarded {
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	timing := k.config.Job()
	k.run = runRecord{windowEnd: k.attempt.began + timing.Window, keptUntil: k.attempt.began + timing.Hold()}
	k.locker.lookout.add(k, k.readLocked(), k.run.windowEnd)
}

// sweepRecord is [Lock.sweep] for a lock that has ended, and whose record has some time left.
func (k *Lock) sweepRecord(left time.Duration) func() bool {
	if left < time.Millisecond {
		return nil
	}

	l, key := k.locker, k.keys[0]
	end := l.now() + left
	var peeks []question
	for node := range l.restoration.guarded.All {
		peeks = append(peeks, question{l.nodes[node].Route(key), pool.Call{Script: scripts.Peek(key), Node: node}})
	}
	results := l.ask(peeks)

	return func() bool {
		var free []question
		told := ^l.restoration.guarded
		for i, r := range results(context.Background()) {
			found, err := readKey(r)
			switch {
			case err != nil:
				continue
			case found.Value == scripts.Tombstone:
				k.dropRecord()
				return true
			case !found.Held:
				free = append(free, peeks[i])
			}
			told |= 1 << peeks[i].call.Node
		}

		// If a restoration fails, the lookout finds the pause again.
		for i := range free {
			call := &free[i].call
			call.Script = scripts.Restore(k.keys, k.Token(), max(end-l.now(), time.Millisecond), scripts.Fencing{})
			call.Pass, call.Covered, call.OnTime = &lease.Pass{Promised: config.Unlimited}, k.covered, true
		}
		l.ask(free)
		return l.set.Lists.Quorum(told)
	}
}

// dropRecord lets a job run again whose lock somebody has broken.
func (k *Lock) dropRecord() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.run = runRecord{}
	k.locker.lookout.remove(k)
	k.locker.runs.forget(k.Name())
}
