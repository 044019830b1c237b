package admin

import (
	"context"
	"slices"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// Semaphore is the state of the permits of a name, which are the locks NAME/1, NAME/2 and so on.
//
// The nodes do not store how many permits there are. [Admin.Inspect] reads permits 1 and 2, and then
// ever larger ranges until one has no holder. That finds all holders while processes wait, but can
// miss some if most permits are free. [Admin.List] with [Semaphore.Pattern] finds them all.
type Semaphore struct {
	Name    string
	Held    int // how many permits were found to be held
	Waiters int // how many processes wait for any permit
}

// Pattern returns a pattern for [Admin.List] that matches the permits.
func (s Semaphore) Pattern() string { return literal.Replace(s.Name) + "/*" }

// firstPermits is how many permits are read for a name that may not be a semaphore's at all. With
// two, a permit that is changing hands does not hide the others.
const firstPermits = 2

// cutPermit splits a name or key that can be a permit's.
func cutPermit(permit string) (semaphore string, number int, ok bool) {
	semaphore, number, ok = scripts.CutPermit(permit)
	return semaphore, number, ok && number <= node.PermitLimit
}

// inspectSemaphore sets s.Semaphore.
func (a *Admin) inspectSemaphore(ctx context.Context, s *Status) (err error) {
	if s.State == StateFree {
		s.Semaphore, err = a.findPermits(ctx, s, s.Name)
	} else if name, _, ok := cutPermit(s.Name); ok && s.isLock() {
		// Only a queue tells a semaphore from ordinary locks with numbered names.
		var found *Semaphore
		found, err = a.findPermits(ctx, s, name)
		if found != nil && found.Waiters > 0 {
			s.Semaphore = found
		}
	}
	return err
}

// findPermits reads the permits of a name on the nodes that have replied about s. It returns nil if
// it finds no holder.
func (a *Admin) findPermits(ctx context.Context, s *Status, name string) (*Semaphore, error) {
	failed := make([]error, len(s.Nodes))
	for i := range s.Nodes {
		failed[i] = s.Nodes[i].Err
	}

	found := &Semaphore{Name: name}
	for first, last := 1, firstPermits; first <= last; first, last = last+1, min(4*last, last+pageSize, node.PermitLimit) {
		names := a.permitNames(name, first, last)
		permits, err := a.readLocks(ctx, failed, "inspect", names...)
		if err != nil {
			return nil, err
		}

		before := found.Held
		for _, p := range permits {
			if p.State == StateHeld && p.isLock() {
				found.Held++
			}
		}
		if found.Held == 0 {
			return nil, nil //nolint:nilnil // Most names have no semaphore.
		}

		// Free permits are included, because the last one may be changing hands.
		waiters, err := a.permitWaiters(ctx, permits, failed, "inspect", s.Name)
		if err != nil {
			return nil, err
		}
		for _, count := range waiters {
			found.Waiters += count
		}

		if found.Held == before {
			break
		}
	}
	return found, nil
}

// permitNames returns the names of a range of permits, without those that are too long for a lock.
func (a *Admin) permitNames(semaphore string, first, last int) (names []string) {
	for number := first; number <= last; number++ {
		name := scripts.Permit(semaphore, number)
		if _, err := a.locker.Key(name); err == nil {
			names = append(names, name)
		}
	}
	return names
}

// addPermitWaiters adds the waiters of each semaphore to the status of its last permit. It sends
// nothing for other data, or for locks whose names are not numbered.
func (a *Admin) addPermitWaiters(ctx context.Context, locks []*Status, failed []error, op string, names ...string) error {
	permits := slices.DeleteFunc(slices.Clone(locks), func(s *Status) bool {
		_, _, ok := cutPermit(a.locker.KeyPrefix + s.Name)
		return !ok || !s.isLock()
	})
	if len(permits) == 0 {
		return nil
	}

	waiters, err := a.permitWaiters(ctx, permits, failed, op, names...)
	for i, count := range waiters {
		permits[i].Waiters += count
	}
	return err
}

// permitWaiters returns, for each permit NAME/N, how many processes wait for a semaphore of N
// permits. A queue that cannot be read counts as empty.
func (a *Admin) permitWaiters(ctx context.Context, permits []*Status, failed []error, op string, names ...string) ([]int, error) {
	calls := make([]*scripts.Call, len(permits))
	for i, p := range permits {
		key, size, _ := cutPermit(a.locker.KeyPrefix + p.Name)
		calls[i] = scripts.InspectSemaphore(scripts.SemaphoreKey(key, size))
	}

	results, err := a.sendToRest(ctx, calls, failed, op, names...)
	if err != nil {
		return nil, err
	}

	waiters := make([]int, len(permits))
	for i := range permits {
		for _, r := range results[i] {
			// Each process queues at every node, so a sum would count it several times.
			if count, err := scripts.ParseSemaphore(r.Reply); err == nil {
				waiters[i] = max(waiters[i], count)
			}
		}
	}
	return waiters, nil
}
