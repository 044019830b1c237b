package redlock

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/lockctx"
)

// renewals is what a lock knows about its renewals. The lock's mutex guards it.
type renewals struct {
	renewal  *request      // the latest
	failure  *QuorumError  // why a renewal failed, until a quorum has granted that one or a later one
	failedAt time.Duration // when that renewal began
	retryAt  time.Duration // the end of the backoff after it
	interval time.Duration // how old the promises of a quorum get before they are renewed
	renewAt  time.Duration // when the timer begins the next renewal
	spread   spreading
}

// Renew restarts the TTL on a quorum of nodes. Concurrent calls share one renewal.
//
// It returns ErrLost if the lock's deadline has passed, or if no quorum is known to have the keys any more; ErrReleased
// after Release; and ErrNoQuorum if too few nodes replied. Then the deadline can be later than before, or earlier if a
// node has lost the keys: ask Validity. If ctx ends first, its error is returned, and the renewal goes on.
func (k *Lock) Renew(ctx context.Context) error {
	if !k.locker.ops.Enter() {
		return ErrClosed
	}
	defer k.locker.ops.Done()
	if ended := lockctx.Ended(ctx); ended != nil && k.Err() == nil {
		return k.locker.nothingSent("renew", k.names).endedBy(ended).err()
	}
	var r *request
	var err error
	k.step(func(now time.Duration) {
		if err = k.ended; err == nil {
			r, k.out.awaited = k.renewLocked(now), ctx
			if r.done == nil {
				r.done = make(chan struct{})
			}
		}
	})
	if err != nil {
		return err
	}
	return r.wait(ctx, k.locker.ops.Closing.Done())
}

// renewLocked returns the renewal that is under way, or begins one.
func (k *Lock) renewLocked(now time.Duration) *request {
	if k.renewal == nil || k.renewal.settled {
		now = k.beginRoundLocked(now)
		k.renewal = k.newRequest("renew", now)
		k.renewal.waitsUntil = k.deadlineLocked()
		k.sendLocked(now, k.lease.Renew(now))
	}
	return k.renewal
}

// beginRoundLocked prepares a renewal or a check, and returns when that begins.
func (k *Lock) beginRoundLocked(now time.Duration) time.Duration {
	now = max(now, k.lease.Began+1) // the lease tells renewals apart by their time
	k.endDoubtsLocked(now, lease.Everywhere)
	return now
}

// renewsLocked reports whether a timer is to begin the next renewal.
func (k *Lock) renewsLocked() bool {
	return k.held && k.config.AutoRenew && (k.renewal == nil || k.renewal.settled)
}

func (k *Lock) renewIfDueLocked(now time.Duration) {
	switch {
	case !k.renewsLocked() || now < k.renewAt:
	case k.failure != nil && k.awaitsRepliesLocked():
		k.retryAt = now + k.lease.TTL/retriesPerTTL
		k.scheduleLocked()
	default:
		k.renewLocked(now)
	}
}

// awaitsRepliesLocked reports whether every quorum has a node that owes this lock a reply. A retry
// could not overtake these replies, and would only delay the renewals of other locks. The reply to
// a check does not count: it renews nothing, so it is no reason to put a retry off.
func (k *Lock) awaitsRepliesLocked() bool {
	idle := 0
	for node := range k.locker.nodes {
		if owed := k.underWay[node]; owed == 0 || owed == 1 && k.check.owing.Has(node) {
			idle++
		}
	}
	return idle < lease.Quorum(k.lease.Size)
}

// drawIntervalLocked sets the interval to a third of the TTL, with jitter, so that locks that were
// acquired together are not renewed together.
func (k *Lock) drawIntervalLocked() {
	third := min(k.lease.TTL/3, (k.lease.TTL-k.lease.Drift)/2)
	k.interval = third - rand.N(third/8+1)
}

// scheduleLocked sets when to renew next. That follows from the age of the promises, and not from
// the outcome of the last renewal: one that timed out counts as soon as its replies arrive.
// Retrying it would keep nodes overloaded that are only slow.
func (k *Lock) scheduleLocked() {
	if !k.held {
		return
	}
	renewed := k.lease.Renewed()
	if renewed >= k.failedAt {
		k.failure = nil
	}
	k.renewAt = max(renewed+k.interval, k.retryAt)
}

// retriesPerTTL is how many renewals that fail at once fit into a TTL, at most; half as many do at least.
const retriesPerTTL = 40

// settleRenewalLocked returns the renewal's done channel if its outcome has become certain. It has succeeded when a
// quorum has promised to keep the keys for a TTL from its beginning. Any reply can move the deadline, so it
// also schedules what comes next.
func (k *Lock) settleRenewalLocked(now time.Duration) chan struct{} {
	defer k.scheduleLocked()
	k.scheduleSpreadLocked()
	r := k.renewal
	if r == nil || r.settled {
		return nil
	}
	switch {
	case k.ended != nil:
		r.err = k.ended
	case k.lease.Renewed() >= r.began:
		k.drawIntervalLocked()
	case r.tallyLocked().Unavailable(), r.tallyLocked().Outstanding() == 0:
		// Nothing is known to be lost. Until the deadline there is time to try again.
		failed := r.failureLocked(nil)
		k.failure, k.failedAt = failed.quorumError(), r.began
		k.retryAt = now + k.lease.TTL/retriesPerTTL + rand.N(k.lease.TTL/retriesPerTTL)
		failed.Outcome = ErrNoQuorum
		r.err = failed.err()
	default:
		return nil
	}
	r.settled = true
	if len(k.locker.config.Observers) > 0 {
		k.observeLocked(RenewDone{Names: k.names, Shared: k.config.Shared, Took: now - r.began, Validity: k.validityLocked(now), Votes: r.votesLocked(), Err: r.err})
	}
	return r.done
}

// lossLocked returns why the lock has ended although its deadline has not passed:
// no quorum is known to keep the keys any more. A renewal or a check finds that out, or a late reply.
func (r *request) lossLocked() error {
	kind := LossDeleted
	for i := range r.lock.lease.Size {
		if r.votes.get(i).err == errOther { //nolint:errorlint // it is one of ours
			kind = LossStolen
		}
	}
	return &lossError{names: r.lock.names, kind: kind, cause: r.failureLocked(ErrLost).quorumError()}
}
