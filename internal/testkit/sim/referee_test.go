package sim_test

import (
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/redlock"
)

// The bounds follow from the rules of package waiting and from the manual. They repeat its figures
// instead of importing them, so that a change of the library does not move them.
const (
	// nearby is the longest round trip of a steady network without distance.
	nearby = time.Millisecond
	// contendedFor is how long a process yields after it has met others.
	contendedFor = time.Second
	// longestBackoff is how long the head of a queue may sleep.
	longestBackoff = 5 * time.Second
	// lateBesideABadNode is how much later than on healthy nodes a waiter may get its lock.
	lateBesideABadNode = 50 * time.Millisecond

	// maxPasses is how often one caller may overtake a waiter: once because its process has one place
	// for all of its callers, or because readers enter together, and once more because its process
	// has not learnt yet that others wait.
	maxPasses = 2

	// A call may cost each node an attempt and its release, a refused attempt and its cleanup,
	// either a survey or a writer's bar and its end, two joins, a leave, a recheck, an offer, and a
	// return or an admission.
	scriptsPerNode = 12
	// A process that waits may also send each node two bars and two rechecks a second.
	scriptsPerSecond = 4
)

// roundTrip returns the longest one of any process.
func (l lineup) roundTrip() time.Duration { return nearby + l.distance }

// reach returns how long a process may need to get into the queue: a refused attempt, three round
// trips to subscribe, and a join.
func (p *rival) reach() time.Duration { return 5 * p.roundTrip }

// prompt returns how long a seat may be idle if all is healthy. A release, a return, a wake-up and
// an attempt take three round trips. A newcomer needs five to reach the queue, and three for a
// survey, an offer and an attempt. The manual's figure for a hand-over covers split votes.
func (l lineup) prompt() time.Duration { return handover + 8*l.roundTrip() }

// wastedTurn returns what it costs to wake a waiter that does not come: one and a half claims, and
// the round trips of the recheck.
func (l lineup) wastedTurn() time.Duration {
	claim := min(4*l.roundTrip(), redlock.DefaultNodeTimeout) + 5*time.Millisecond
	if l.prize == somePermit {
		claim += 50 * time.Millisecond
	}
	return claim*3/2 + 2*l.roundTrip()
}

// unannounced returns how long waiters may take to find a free seat by themselves: the longest
// backoff, and a retry delay for each place ahead of the first live one.
func (l lineup) unannounced() time.Duration {
	return longestBackoff + time.Duration(2*l.halts)*redlock.DefaultMaxRetryDelay
}

// afterExpiry returns how long waiters may take to notice that a seat has expired. Those for a lock
// know its TTL, and wake 10 ms apart. Behind readers they recheck twice a second.
func (l lineup) afterExpiry() time.Duration {
	stagger := time.Duration(2*l.processes) * 10 * time.Millisecond
	switch l.prize {
	case ordinaryLock:
		return stagger
	case sharedLock:
		return stagger + 500*time.Millisecond
	case somePermit:
	}
	return l.unannounced()
}

// A referee judges a contest by what its callers see. The record's mutex guards it.
type referee struct {
	all         []*seat
	gaveUp      []time.Time
	stopped     int       // the places in the queue that stopped processes may have
	haltedAt    time.Time // when the last packet of the latest halted process has arrived
	debrisUntil time.Time // when the last key of a halted process expires
	scripts     int
	over        bool
}

// A seat is a lock, or one permit of a semaphore.
type seat struct {
	key     string
	holders []holding
	freedAt time.Time
	// The keys of halted processes deny it a quorum until blockedUntil, and are gone at strayUntil.
	blockedUntil, strayUntil time.Time
}

type holding struct {
	by   *contestant
	lock *redlock.Lock
}

// A wait is a call that has not returned.
type wait struct {
	by     *contestant
	since  time.Time
	passes map[*contestant]passes
}

// passes says how often a caller has overtaken a waiter, and when it last did.
type passes struct {
	count int
	last  time.Time
}

func newReferee(l lineup) referee {
	if l.prize != somePermit {
		return referee{all: []*seat{{key: prizeName}}}
	}
	var r referee
	for i := range l.seats {
		r.all = append(r.all, &seat{key: scripts.Permit(prizeName, i+1)})
	}
	return r
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func (c *contest) asks(g *contestant) *wait {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &wait{by: g, since: time.Now(), passes: make(map[*contestant]passes)}
	if !g.halted {
		c.logLocked(g.rival.String(), "%s asks", g)
		g.waits = append(g.waits, w)
	}
	return w
}

func (c *contest) endWaitLocked(w *wait) {
	c.judgeIdleLocked()
	p := w.by.rival
	if p.waits[0] == w {
		p.movedAt = time.Now()
	}
	p.waits = slices.DeleteFunc(p.waits, func(other *wait) bool { return other == w })
}

func (c *contest) givesUp(w *wait) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.by.halted || c.over {
		return
	}
	c.logLocked(w.by.rival.String(), "%s gives up", w.by)
	c.counts["gave up"]++
	c.gaveUp = append(c.gaveUp, time.Now())
	c.endWaitLocked(w)
}

func (c *contest) wins(w *wait, k *redlock.Lock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := w.by
	if g.halted || c.over {
		return
	}
	c.logLocked(g.rival.String(), "%s HOLDS %s after %v", g, k.Name(), time.Since(w.since))
	c.counts["acquired"]++
	c.counts["won "+string(c.prize)]++
	if g.roundTrip > nearby {
		c.counts["won from afar"]++
	}
	c.endWaitLocked(w)
	c.judgeTurnLocked(w)

	i := slices.IndexFunc(c.all, func(s *seat) bool { return s.key == k.Name() })
	if i < 0 {
		c.violatedLocked("too many holders: %s holds %s, which is none of the %d seats", g, k.Name(), c.seats)
		return
	}
	s := c.all[i]
	for _, other := range s.holders {
		if other.lock.Validity() > 0 && (!g.reader || !other.by.reader) {
			c.violatedLocked("too many holders: %s and %s both hold %s", g, other.by, s.key)
		}
	}
	s.holders = append(s.holders, holding{g, k})
}

// releases notes that a release begins. A halted process goes on holding until its validity ends.
func (c *contest) releases(g *contestant, k *redlock.Lock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.all {
		if s.key == k.Name() && !g.halted && !c.over {
			c.logLocked(g.rival.String(), "%s releases %s", g, s.key)
			s.holders = slices.DeleteFunc(s.holders, func(h holding) bool { return h.lock == k })
			s.freedAt = time.Now()
		}
	}
}

func (c *contest) holds(p *rival) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.all, func(s *seat) bool {
		return slices.ContainsFunc(s.holders, func(h holding) bool { return h.by.rival == p })
	})
}

// judgeTurnLocked counts the waiters that a winner has overtaken. Only the oldest waiter of each
// process has a place, and it has it once its join has had the time to arrive.
func (c *contest) judgeTurnLocked(winner *wait) {
	g, now := winner.by, time.Now()
	newcomer := winner.since.Sub(g.servedAt) > contendedFor // Its process may try at once.
	g.servedAt = now
	if newcomer || c.badNode || !c.haltedAt.IsZero() {
		return
	}
	for _, p := range c.rivals {
		if p == g.rival || len(p.waits) == 0 {
			continue
		}
		w := p.waits[0]
		placed := latest(w.since, p.movedAt).Add(p.reach())
		// A waiter that was passed needs as long again to react, so the passes until then count once.
		if !winner.since.After(placed) || now.Sub(w.passes[g].last) < p.reach() || g.reader && w.by.reader {
			continue
		}
		w.passes[g] = passes{w.passes[g].count + 1, now}
		c.counts["overtaken"]++
		if n := w.passes[g].count; n > maxPasses {
			c.violatedLocked("overtaken: %s has passed %s %d times in %v", g, w.by, n, now.Sub(w.since))
		}
	}
}

// judgeIdleLocked judges for how long each seat has been free beside the oldest live waiter. It is
// called before every event that ends such a time.
func (c *contest) judgeIdleLocked() {
	var oldest *wait
	for _, p := range c.rivals {
		if len(p.waits) > 0 && (oldest == nil || p.waits[0].since.Before(oldest.since)) {
			oldest = p.waits[0]
		}
	}
	if oldest == nil || c.violation != "" {
		return
	}
	for _, s := range c.all {
		since := latest(oldest.since, s.freedAt, s.blockedUntil, c.haltedAt)
		idle := time.Since(since)
		if idle <= c.prompt() || slices.ContainsFunc(s.holders, func(h holding) bool { return !h.by.halted }) {
			continue
		}
		if bound, why := c.idleBound(s, since); idle > bound {
			c.violatedLocked("idle: %s has been free for %v beside %s, but the bound %s is %v", s.key, idle, oldest.by, why, bound)
		}
	}
}

// idleBound returns for how long a seat may be idle that has been so since a moment, and why.
func (c *contest) idleBound(s *seat, since time.Time) (bound time.Duration, why string) {
	// A waiter that has just given up may still be woken, since its leave is in flight.
	earlier, _ := slices.BinarySearchFunc(c.gaveUp, since.Add(-c.roundTrip()), time.Time.Compare)
	bound = c.prompt() + time.Duration(len(c.gaveUp)-earlier+c.stopped)*c.wastedTurn()
	switch {
	case c.badNode && c.prize == somePermit:
		// A node may offer it to a waiter that it cannot reach, and to each whose leave it has refused.
		wasted := 1 + c.counts[refusesScripts]*c.processes
		return bound + time.Duration(wasted)*c.wastedTurn(), "for a permit beside one bad node"
	case c.badNode:
		return bound + lateBesideABadNode, "beside one bad node"
	case !c.haltedAt.IsZero() && since.Sub(c.haltedAt) <= c.wastedTurn():
		// The process may have halted with a wake-up or a recheck still to send.
		return bound + c.unannounced(), "after a halt"
	case s.strayUntil.Sub(since) > c.roundTrip():
		return bound + c.unannounced(), "beside a stray key"
	case s.blockedUntil.After(s.freedAt):
		return bound + c.afterExpiry(), "after an expiry"
	}
	return bound, "for a hand-over"
}

// halted notes that a process is about to stop or crash.
func (c *contest) halted(p *rival, how halting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.judgeIdleLocked()
	c.logLocked(p.String(), "has %s", how.name)
	c.counts[how.name]++
	if how.subscribed {
		c.stopped++
		if c.prize == sharedLock { // Its readers and its writers each have a place.
			c.stopped++
		}
	}
	p.halted, p.waits = true, nil
	c.haltedAt = time.Now().Add(p.roundTrip)
	c.debrisUntil = latest(c.debrisUntil, c.haltedAt)
}

// judgeCost judges the scripts that the nodes execute during a healthy time. The allowance for a
// call does not depend on the number of processes or callers.
func (c *contest) judgeCost(healthy func()) {
	totals := func() (scripts, calls int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		calls = c.counts["acquired"] + c.counts["gave up"]
		if c.violation != "" { // It has cut the time short, so most scripts are those of calls that have not ended.
			calls += c.callers()
		}
		return c.scripts, calls
	}
	began := time.Now()
	scriptsBefore, callsBefore := totals()
	healthy()
	sent, calls := totals()
	sent, calls = sent-scriptsBefore, calls-callsBefore
	waiting := time.Since(began).Seconds() * float64(c.processes)
	if bound := (calls*scriptsPerNode + int(waiting*scriptsPerSecond)) * c.nodes; sent > bound {
		c.violated("cost: %d calls in %v took %d scripts, but the bound is %d", calls, time.Since(began), sent, bound)
	}
}
