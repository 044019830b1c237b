package accident

import (
	"slices"
	"sync"
	"time"
)

// A Tally counts grants.
type Tally struct {
	Grants      int
	TwoHolders  int // made while another client held the lock
	StaleFences int // whose fencing number was not larger than all before
	// Overlap is the longest time for which a holder went on after its lock was granted to another.
	Overlap time.Duration
}

// Add adds the counts of other.
func (t *Tally) Add(other Tally) {
	t.Grants += other.Grants
	t.TwoHolders += other.TwoHolders
	t.StaleFences += other.StaleFences
	t.Overlap = max(t.Overlap, other.Overlap)
}

// A judge sees the grants of one lock. It finds violations without comparing times, so a slow
// machine can make it miss one but not invent one.
type judge struct {
	name   string
	report func(violation string) // is told of each as it happens; may be nil
	timing sync.WaitGroup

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
		j.found("two holders")
		earlier, began := j.holders[0], time.Now()
		j.timing.Go(func() { j.timeOverlap(earlier, began) })
	}
	if h.Fence != 0 && h.Fence <= j.fence {
		j.tally.StaleFences++
		j.found("a fencing number that has not grown")
	}
	j.holders, j.fence = append(j.holders, h), max(j.fence, h.Fence)
}

func (j *judge) found(violation string) {
	if j.report != nil {
		j.report(violation)
	}
}

func (j *judge) grants() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.tally.Grants
}

func (j *judge) timeOverlap(earlier *Hold, began time.Time) {
	for earlier.Held() {
		time.Sleep(10 * time.Millisecond)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.tally.Overlap = max(j.tally.Overlap, time.Since(began))
}

// collect returns the counts since the last call. All locks must have been released.
func (j *judge) collect() (t Tally) {
	j.timing.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	t, j.tally = j.tally, Tally{}
	return t
}
