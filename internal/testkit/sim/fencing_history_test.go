package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/clock"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

const nodeTimeout = 30 * time.Millisecond

var allNames = []string{"a", "b", "c"}

// A history is a few clients that lock and unlock a few names on a few nodes,
// and what befalls them.
type history struct {
	record
	cluster *sim.Cluster
	clients []*client
	forgets forgetting
	apart   time.Duration // by how much the nodes' clocks differ, at most, if counters get lost

	// Guarded by the record's mutex.
	holds []*hold // that nobody has released
	given []given
}

// forgetting is what nodes lose when they go down.
type forgetting uint8

const (
	forgetNothing   forgetting = iota
	forgetLocks                // and no counters
	forgetGuarded              // what was not saved, under the restart guard
	forgetUnguarded            // the same, without it
)

// restartGuard is that of the histories that have one.
const restartGuard = 5 * time.Minute

// exclusive says that two never hold a lock at once.
func (f forgetting) exclusive() bool { return f == forgetNothing || f == forgetGuarded }

// losesCounters says that the clocks of nodes matter.
func (f forgetting) losesCounters() bool { return f == forgetGuarded || f == forgetUnguarded }

// given is a fencing token that was handed out.
type given struct {
	at     time.Time
	names  []string
	number uint64
}

type client struct {
	*history
	number int
	random *rand.Rand
	locker *redlock.Locker
}

// A hold is a lock as its holder sees it.
type hold struct {
	*redlock.Lock
	client int
}

// playFencing plays the history of a seed. It must be called inside a bubble.
func playFencing(seed uint64, lies bool) *record {
	random := rand.New(rand.NewPCG(seed, 0))
	h := &history{
		record:  newRecord(seed),
		cluster: sim.NewCluster(3+2*random.IntN(2), seed),
		forgets: pick(random, []forgetting{forgetNothing, forgetNothing, forgetNothing, forgetNothing, forgetLocks, forgetGuarded, forgetUnguarded}),
	}
	h.apart = pick(random, []time.Duration{0, time.Minute, restartGuard/2 - time.Second - time.Millisecond})
	for i := range h.cluster.Len() {
		n := h.cluster.Node(i)
		if !h.forgets.losesCounters() { // or the clocks would drift further apart
			n.SetRate(1 + (random.Float64()-0.5)*0.008)
		}
		n.Store(func(s *sim.Store) {
			s.SetClock(pick(random, []time.Duration{0, h.apart, between(random, 0, h.apart+1)}))
		})
		n.Scripts = h.noteScript
		if lies {
			n.Lie()
		}
	}
	for i := range 2 + random.IntN(3) {
		c := &client{
			history: h,
			number:  i,
			random:  rand.New(rand.NewPCG(seed, uint64(1+i))),
		}
		guard := time.Duration(0)
		if h.forgets == forgetGuarded {
			guard = restartGuard
		}
		locker, err := redlock.New(h.cluster.Addrs(),
			redlock.WithRestartGuard(guard),
			redlock.WithDialer(h.cluster.Dialer(i)),
			harness.WithClock(harness.RatedClock{Clock: clock.System(), Rate: 1 + (random.Float64()-0.5)*0.008}),
			redlock.WithNodeTimeout(nodeTimeout),
			redlock.WithOwner(fmt.Sprint("client", i+1)),
			redlock.WithRetryDelay(2*time.Millisecond, 20*time.Millisecond),
			redlock.WithOutageTolerance(100*time.Millisecond),
			redlock.WithFencing(true))
		if err != nil {
			panic(err)
		}
		c.locker = locker
		h.clients = append(h.clients, c)
	}

	h.title = fmt.Sprintf("%d clients, %d nodes that forget %s when they go down, clocks %v apart", len(h.clients), h.cluster.Len(),
		[]string{"nothing", "locks", "all, under the guard,", "all"}[h.forgets], h.apart)
	if h.forgets == forgetGuarded {
		time.Sleep(restartGuard + 2*time.Second) // or the guard would take all nodes for restarted
	}

	var clients, fate sync.WaitGroup
	for _, c := range h.clients {
		clients.Go(c.live)
	}
	over := make(chan struct{})
	fate.Go(func() { h.befall(random, over) })
	clients.Wait()
	close(over)
	fate.Wait()
	var closing sync.WaitGroup
	for _, c := range h.clients {
		closing.Go(func() { _ = c.locker.Close() }) // nodes may still be out of reach
	}
	closing.Wait()
	return &h.record
}

func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)))
}

// live is what a client does.
func (c *client) live() {
	r := c.random
	for range 3 + r.IntN(5) {
		time.Sleep(between(r, 0, 12*time.Millisecond))
		k := c.acquire()
		if k != nil {
			c.use(k)
		}
		if c.forgets.losesCounters() && (k == nil || r.IntN(4) == 0) {
			c.rest(r)
		}
	}
}

func (c *client) who() string { return fmt.Sprint("client ", c.number+1) }

var someTTLs = []time.Duration{60 * time.Millisecond, 150 * time.Millisecond, 400 * time.Millisecond, time.Second}

// acquire tries to get a lock.
func (c *client) acquire() *hold {
	r := c.random
	names := []string{pick(r, allNames[:2])}
	if r.IntN(3) == 0 {
		names = nil
		for _, i := range r.Perm(len(allNames))[:1+r.IntN(len(allNames))] {
			names = append(names, allNames[i])
		}
	}
	ttl := redlock.WithTTL(pick(r, someTTLs))
	timeout := between(r, 20*time.Millisecond, 300*time.Millisecond)
	how, attempt := "TryAcquireAll", c.locker.TryAcquireAll
	switch roll := r.IntN(10); {
	case roll < 3:
		how, attempt = "AcquireAll", c.locker.AcquireAll
	case roll < 5: // who gives up early leaves a mess
		timeout = between(r, 0, 3*time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	before := c.begin(how, names)
	k, err := attempt(ctx, names, ttl)
	return c.returned(&hold{k, c.number}, err, nil, before)
}

// use does something with a lock, and gives it up in one way or another.
func (c *client) use(k *hold) {
	r := c.random
	holder := c
	for range r.IntN(4) {
		time.Sleep(between(r, 0, 25*time.Millisecond))
		ctx, cancel := context.WithTimeout(context.Background(), between(r, 0, 60*time.Millisecond))
		if r.IntN(2) == 0 {
			err := k.Renew(ctx)
			holder.log(holder.who(), "Renew %v: %v", k.Names(), outcome{err})
			if err == nil {
				holder.count("renewed")
			}
		} else {
			other := pick(r, c.clients)
			before := other.begin("Resume", k.Names())
			again, err := other.locker.Resume(ctx, k.Names(), k.Token(), redlock.WithTTL(pick(r, someTTLs)))
			if resumed := other.returned(&hold{again, other.number}, err, k, before); resumed != nil {
				k, holder = resumed, other
			}
		}
		cancel()
	}
	time.Sleep(between(r, 0, 15*time.Millisecond))
	timeout := between(r, 5*time.Millisecond, 100*time.Millisecond)
	switch r.IntN(8) {
	case 0, 1: // forgotten
		holder.log(holder.who(), "forgets %v", k.Names())
		return
	case 2:
		timeout = 0
	case 3: // held for longer than it lasts
		time.Sleep(k.Validity() + between(r, 0, 5*time.Millisecond))
		if errors.Is(k.Err(), redlock.ErrLost) {
			holder.count("lost")
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c.drop(k)
	holder.log(holder.who(), "Release %v", k.Names())
	err := k.Release(ctx)
	holder.log(holder.who(), "Release %v: %v", k.Names(), outcome{err})
}

// begin notes that an acquisition begins, and returns the largest token that its
// own must exceed: of those that were handed out before for any of the names, and
// if the clocks of nodes decide, so long before that they can tell.
func (c *client) begin(how string, names []string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logLocked(c.who(), "%s %v", how, names)
	until := time.Now()
	if c.forgets == forgetUnguarded || c.forgets == forgetGuarded && how == "Resume" {
		// A number is a microsecond. Here many are drawn in one.
		until = until.Add(-c.apart - time.Second - time.Millisecond)
	}
	return c.highestLocked(names, until)
}

func (h *history) highestLocked(names []string, until time.Time) uint64 {
	highest := uint64(0)
	for _, g := range h.given {
		if !g.at.After(until) && haveCommon(g.names, names) {
			highest = max(highest, g.number)
		}
	}
	return highest
}

// returned takes the outcome of an acquisition, and judges it.
//
// Whoever began after another had returned has the larger token, as far as begin
// says. As long as two never hold a lock at once there is more: of two
// acquisitions that overlap, the lock of the one that returned first was over
// before the other took it, so tokens grow in the order in which acquisitions
// return; and nobody else has a lock that is valid now.
func (c *client) returned(k *hold, err error, replaces *hold, before uint64) *hold {
	h := c.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.logLocked(c.who(), "%v", outcome{err})
		if errors.Is(err, redlock.ErrTaken) {
			h.counts["refused"]++
		} else {
			h.counts["failed"]++
		}
		return nil
	}
	number, names := k.FencingToken(), k.Names()
	h.logLocked(c.who(), "HOLDS %v as %s: %d, valid for %v", names, short(k.Token()), number, k.Validity())
	h.counts["acquired"]++
	if len(names) > 1 {
		h.counts["acquired several names"]++
	}
	if replaces != nil {
		h.counts["resumed"]++
		h.dropLocked(replaces)
	}
	if number <= before {
		h.violatedLocked("token %d, though %d had been returned before this began", number, before)
	}
	ordered := h.forgets.exclusive() && (replaces == nil || h.forgets == forgetNothing)
	if last := h.highestLocked(names, time.Now()); ordered && number <= last {
		h.violatedLocked("token %d, though %d was returned before this was", number, last)
	}
	if before > 0 && h.counts["lost counters"] > 0 {
		h.counts["judged after a loss of counters"]++
	}
	h.given = append(h.given, given{time.Now(), names, number})
	for _, other := range h.holds {
		if h.forgets.exclusive() && other.Token() != k.Token() && other.Validity() > 0 && k.Validity() > 0 &&
			haveCommon(names, other.Names()) {
			h.violatedLocked("client %d holds %v, too, for %v", other.client+1, other.Names(), other.Validity())
		}
	}
	h.holds = append(h.holds, k)
	return k
}

func (h *history) drop(k *hold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropLocked(k)
}

func (h *history) dropLocked(k *hold) {
	h.holds = slices.DeleteFunc(h.holds, func(other *hold) bool { return other == k })
}

// befall is what happens to the nodes, until the clients are done.
func (h *history) befall(r *rand.Rand, over <-chan struct{}) {
	var mending sync.WaitGroup
	defer mending.Wait()
	calm := r.IntN(5) == 0
	var forget func(*sim.Store)
	if h.forgets == forgetLocks {
		forget = (*sim.Store).Forget
	}
	for {
		select {
		case <-over:
			return
		case <-time.After(between(r, 0, 50*time.Millisecond)):
		}
		if calm {
			continue
		}
		i := r.IntN(h.cluster.Len())
		n := h.cluster.Node(i)
		if h.forgets.losesCounters() {
			if r.IntN(4) == 0 {
				n.Store((*sim.Store).Save)
			}
			if r.IntN(8) == 0 {
				h.restart(r)
				h.rest(r)
			}
		} else if r.IntN(8) == 0 {
			n.Store(func(s *sim.Store) { s.SetClock(between(r, -time.Hour, time.Hour)) })
		}
		trouble, mend := "", func() {}
		switch r.IntN(6) {
		case 0, 1:
			if h.forgets.losesCounters() {
				continue // restart does that, and leaves time for the guard
			}
			trouble, mend = "down", func() { n.Start(forget) }
			n.Stop()
		case 2:
			trouble, mend = "hung", n.Resume
			n.Hang()
		case 3:
			trouble, mend = "mute", func() { n.SetMute(false) }
			n.SetMute(true)
		case 4:
			trouble, mend = "deaf", func() { n.SetDeaf(false) }
			n.SetDeaf(true)
		case 5:
			trouble = "cut off"
			n.Cut()
		}
		who := fmt.Sprint("node ", i+1)
		h.log(who, "%s", trouble)
		lasts := between(r, time.Millisecond, 120*time.Millisecond)
		mending.Go(func() {
			time.Sleep(lasts)
			mend()
			h.log(who, "no longer %s", trouble)
		})
	}
}

// rest lets about as much time pass as makes a difference to lost counters.
func (h *history) rest(r *rand.Rand) {
	time.Sleep(pick(r, []time.Duration{0, h.apart, restartGuard}) + between(r, 0, 5*time.Second))
}

// restart makes some nodes lose their counters.
func (h *history) restart(r *rand.Rand) {
	h.count("lost counters")
	for _, i := range r.Perm(h.cluster.Len())[:1+r.IntN(h.cluster.Len())] {
		h.log(fmt.Sprint("node ", i+1), "restarts as it was saved")
		h.cluster.Node(i).Stop()
		h.cluster.Node(i).Start((*sim.Store).Restore)
	}
}

// noteScript is told what the nodes execute.
func (h *history) noteScript(node, client int, script *scripts.Script, keys, args []string, reply any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if script.Name == "confirm" && reply == int64(1) {
		h.counts["votes for confirmed numbers"]++
	}
	h.logScriptLocked(node, client, script, keys, args, reply)
}
