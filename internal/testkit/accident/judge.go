package accident

import (
	"slices"
	"sync"
)

// A Tally counts grants.
type Tally struct {
	Grants      int
	TwoHolders  int // made while another client held the lock
	StaleFences int // whose fencing number was not larger than all before
}

// Add adds the counts of other.
func (t *Tally) Add(other Tally) {
	t.Grants += other.Grants
	t.TwoHolders += other.TwoHolders
	t.StaleFences += other.StaleFences
}

// A judge sees the grants of one lock. It compares no times, so a slow machine can make it miss a
// violation but not invent one.
type judge struct {
	name string

	mu      sync.Mutex
	holders []*Hold
	fence   uint64
	tally   Tally
}

func (j *judge) see(h *Hold) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.holders = slices.DeleteFunc(j.holders, func(other *Hold) bool { return !other.Held() })
	if !h.Held() { // asked last, so that it was also held when the others were asked
		return
	}
	j.tally.Grants++
	if len(j.holders) > 0 {
		j.tally.TwoHolders++
	}
	if h.Fence != 0 && h.Fence <= j.fence {
		j.tally.StaleFences++
	}
	j.holders, j.fence = append(j.holders, h), max(j.fence, h.Fence)
}

// collect returns the counts since the last call.
func (j *judge) collect() (t Tally) {
	j.mu.Lock()
	defer j.mu.Unlock()
	t, j.tally = j.tally, Tally{}
	return t
}
