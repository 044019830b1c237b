package redlock

import "time"

// schedule has the bookings of a lock on the two agendas of its Locker. Deadlines have their own, which
// calls no observer and no logger. So a lock ends in time even if renewals are behind or blocked.
type schedule struct{ deadline, chores booking }

// armLocked schedules the moments that matter: the deadline, and the next renewal or check. A lock
// that nobody watches and nobody renews needs none.
func (k *Lock) armLocked(now time.Duration) {
	needed := len(k.followers) > 0 || k.observed || k.config.AutoRenew || k.schedule != nil // once there is one, it sees the end
	if !k.held || !needed {
		return
	}
	l, deadline := k.locker, k.deadlineLocked()
	if k.schedule == nil {
		k.schedule = &schedule{booking{lock: k}, booking{lock: k}}
		l.watched.Store(k, nil)
	}
	next := deadline
	if k.renewsLocked() {
		next = min(next, k.renewAt)
	}
	if k.wantsTurnLocked() {
		next = min(next, k.checkDueLocked())
	}
	if l.isClosed() {
		deadline = now // Close may have looked before.
	}
	l.deadlines.set(&k.schedule.deadline, deadline, now)
	l.chores.set(&k.schedule.chores, next, now)
}

// disarmLocked takes a lock that has ended off the agendas.
func (k *Lock) disarmLocked() {
	if l := k.locker; k.schedule != nil {
		l.deadlines.remove(&k.schedule.deadline)
		l.chores.remove(&k.schedule.chores)
		l.watched.Delete(k)
	}
}

// endIfOver ends a lock whose deadline has come, and leaves it to the chores to report that.
func (k *Lock) endIfOver() {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.readLocked()
	if k.expireLocked(now); k.held {
		k.armLocked(now)
	} else {
		k.locker.chores.set(&k.schedule.chores, 0, now)
	}
}

// doChores begins the renewal or the check that is due.
func (k *Lock) doChores() {
	k.step(func(now time.Duration) {
		k.renewIfDueLocked(now)
		if k.wantsTurnLocked() && now >= k.checkDueLocked() {
			k.check.place = k.locker.checker.join(k)
		}
	})
}
