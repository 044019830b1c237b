package redsync

import (
	"context"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// A program that was written for redsync knows no Close, and may exit as soon as Unlock or a failed
// try returns. Those return at the quorum, when the deletion for another node may not have left the
// process: above all, a connection that has been idle holds calls back while it verifies its server.
// This file waits for such deletions.

const (
	// longestHold bounds a wait, and leaves the whole call below half a second.
	longestHold = 450 * time.Millisecond
	// shortHold is enough for a healthy node 25 ms away, which needs up to four round trips.
	shortHold = 100 * time.Millisecond
	// nearHold is enough for a healthy node in the same region.
	nearHold = 25 * time.Millisecond
	// sickFor is for how long a node that has outlasted a wait gets no more than nearHold.
	sickFor = time.Minute
	// busyFor is shorter than the time after which a connection counts as idle.
	busyFor = 250 * time.Millisecond
)

// deletions watches the calls that a Locker has not sent yet. It cannot tell whose they are.
type deletions struct {
	locker  *redlock.Locker
	started time.Time

	calls     atomic.Int32 // of Lock, TryLock and Unlock that have not got their result yet
	crowded   atomic.Bool  // calls have overlapped since there were last none
	busyUntil atomic.Int64 // since started: busyFor after the latest wait
	unlocked  atomic.Bool  // an Unlock has waited before
	// heldSince has, for each node, the beginning of a hold that is under way or has outlasted its wait.
	heldSince []atomic.Pointer[time.Time]
}

func newDeletions(locker *redlock.Locker) *deletions {
	return &deletions{locker: locker, started: time.Now(), heldSince: make([]atomic.Pointer[time.Time], len(locker.Nodes()))}
}

// A deletion describes the call that waits.
type deletion struct {
	ofTry bool // It has failed to lock, and so has waited for no reply to its deletions.
	// inherited says that another process may have set the keys. They can then be on a node to which
	// this one has not connected yet.
	inherited bool
}

// await returns when the deletions of a call have been sent, or ctx ends.
func (d *deletions) await(ctx context.Context, of deletion) {
	if len(d.heldSince) == 1 || ctx.Err() != nil {
		return // The only node has replied, or the caller cannot wait.
	}
	began := time.Now()
	busy := began.Sub(d.started) < time.Duration(d.busyUntil.Load())
	last := d.calls.Load() == 0
	crowded := d.crowded.Swap(!last)
	if busy && !last { // There are always calls of others to wait for, and no connection is idle.
		d.busyUntil.Store(int64(began.Sub(d.started) + busyFor))
		return
	}

	for node, stat := range d.locker.Nodes() {
		if stat.Waiting > 0 && (of.inherited || stat.Connects > 0) {
			d.awaitNode(ctx, node, began, busy)
		}
	}
	switch {
	case !of.ofTry && !d.unlocked.Swap(true):
		d.awaitReplies(ctx, nearHold) // A cluster refuses the first release, until its side keys have a hash tag.
	case of.ofTry && last && crowded:
		d.awaitReplies(ctx, minDelay) // A lone caller writes its calls itself, but a goroutine writes those of a crowd.
	}
	d.busyUntil.Store(int64(time.Since(d.started) + busyFor))
}

// awaitReplies waits for a moment while a node that works has open calls.
func (d *deletions) awaitReplies(ctx context.Context, limit time.Duration) {
	open := func(s pool.Stat) bool { return s.State == pool.Up && s.Waiting+s.InFlight > 0 }
	sleepWhile(ctx, time.Now().Add(limit), func() bool { return slices.ContainsFunc(d.locker.Nodes(), open) })
}

// awaitNode waits while a node holds its calls back. The node may hang, so only the first caller to
// notice waits for longer than a healthy node needs.
func (d *deletions) awaitNode(ctx context.Context, node int, began time.Time, busy bool) {
	// A goroutine may be about to write the calls. It yields once itself, to collect a batch.
	runtime.Gosched()
	runtime.Gosched()
	// An open connection of a busy program holds back only what a guard has not verified, and no deletion.
	if stat := d.locker.Nodes()[node]; !holdsBack(stat) || busy && stat.State == pool.Up {
		return
	}
	mark, end := &d.heldSince[node], began.Add(shortHold)
	switch since := mark.Load(); {
	case since == nil || began.Sub(*since) > sickFor:
		if mark.CompareAndSwap(since, &began) {
			end = began.Add(longestHold)
		}
	case busy || began.Sub(*since) < shortHold-nearHold:
		end = since.Add(shortHold)
	default: // The node may have recovered.
		end = began.Add(nearHold)
	}
	if !sleepWhile(ctx, end, func() bool { return holdsBack(d.locker.Nodes()[node]) }) {
		return
	}
	time.Sleep(minDelay) // A call counts as in flight a moment before it is written.
	if stat := d.locker.Nodes()[node]; stat.State == pool.Up && stat.Waiting == 0 {
		mark.Store(nil)
	}
}

// sleepWhile waits until waits returns false, and reports whether that was before end and the end of ctx.
func sleepWhile(ctx context.Context, end time.Time, waits func() bool) bool {
	for waits() {
		if ctx.Err() != nil || !time.Now().Before(end) {
			return false
		}
		time.Sleep(minDelay)
	}
	return true
}

// holdsBack reports whether a node's calls wait for its connection. Behind calls in flight they wait
// for replies instead, which would let a slow or hung node delay every caller.
func holdsBack(s pool.Stat) bool {
	return (s.State == pool.Up || s.State == pool.Connecting) && s.Waiting > 0 && s.InFlight == 0
}
