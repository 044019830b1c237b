package redsync

import (
	"context"
	"runtime"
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
	// longestHold covers the time for which a connection holds calls back, and leaves the whole
	// call below half a second.
	longestHold = 450 * time.Millisecond
	// shortHold is enough for most healthy nodes, which need up to four round trips.
	shortHold = 100 * time.Millisecond
	// busyFor is shorter than the time after which a connection counts as idle.
	busyFor = 250 * time.Millisecond
)

// deletions watches the calls that a Locker has not sent yet. It cannot tell whose they are.
type deletions struct {
	locker  *redlock.Locker
	started time.Time

	calls     atomic.Int32                // of Lock, TryLock and Unlock that have not got their result yet
	crowded   atomic.Bool                 // calls have overlapped since there were last none
	busyUntil atomic.Int64                // since started: busyFor after the latest wait
	heldSince []atomic.Pointer[time.Time] // for each node; nil if it was last seen to send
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
	// cancelled says that the context had ended before the call, as for a deferred Unlock after a signal.
	cancelled bool
}

// await returns when the deletions of a call have been sent, or ctx ends.
func (d *deletions) await(ctx context.Context, of deletion) {
	if of.cancelled {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), shortHold)
		defer cancel()
	} else if len(d.heldSince) == 1 {
		return // The call has waited for the reply of the only node.
	}
	// In a busy program, there are always calls of others to wait for, and no connection is idle.
	last, now := d.calls.Load() == 0, time.Now()
	if crowded := d.crowded.Swap(!last); last || now.Sub(d.started) >= time.Duration(d.busyUntil.Load()) {
		d.awaitNodes(ctx, of, crowded && last)
		now = time.Now()
	}
	d.busyUntil.Store(int64(now.Sub(d.started) + busyFor))
}

func (d *deletions) awaitNodes(ctx context.Context, of deletion, lastOfCrowd bool) {
	began, open := time.Now(), 0
	for node, stat := range d.locker.Nodes() {
		open += stat.Waiting + stat.InFlight
		if stat.Waiting == 0 {
			d.heldSince[node].Store(nil)
		} else if of.inherited || stat.Connects > 0 {
			d.awaitNode(ctx, node, began)
		}
	}
	if of.ofTry && lastOfCrowd && open > 0 {
		time.Sleep(minDelay) // A lone caller writes its calls itself, but a goroutine writes those of a crowd.
	}
}

// awaitNode waits while a node holds its calls back. The node may hang, so only the first caller to
// notice waits for longer than a healthy node needs.
func (d *deletions) awaitNode(ctx context.Context, node int, began time.Time) {
	// A goroutine may be about to write the calls. It yields once itself, to collect a batch.
	runtime.Gosched()
	runtime.Gosched()
	stat, mark := d.locker.Nodes()[node], &d.heldSince[node]
	if !holdsBack(stat) {
		mark.Store(nil)
		return
	}
	// After replyTimeout, a node that hung is suspect. So an older mark is of another hold.
	end := began.Add(shortHold)
	if since := mark.Load(); since != nil && began.Sub(*since) <= replyTimeout {
		end = since.Add(shortHold)
	} else if mark.CompareAndSwap(since, &began) {
		end = began.Add(longestHold)
	}
	for holdsBack(stat) {
		if ctx.Err() != nil || !time.Now().Before(end) {
			return
		}
		time.Sleep(minDelay)
		stat = d.locker.Nodes()[node]
	}
	mark.Store(nil)
	time.Sleep(minDelay) // A call counts as in flight a moment before it is written.
}

// holdsBack reports whether a node's calls wait for its connection. Behind calls in flight they wait
// for replies instead, which would let a slow or hung node delay every caller.
func holdsBack(s pool.Stat) bool {
	return (s.State == pool.Up || s.State == pool.Connecting) && s.Waiting > 0 && s.InFlight == 0
}
