package lease

import (
	"math"
	"time"
)

// With config.guard, a node can lose its keys at any moment, and then pauses. This file stands for the
// pool and the scripts, which let a refill pass that pause. The rules are those of [Lease.Pass] and
// [Pass.Admits].
//
// The pool is as lenient as a real one can be. It knows the very moment of a loss, and judges a refill
// as soon as both that and the pause exist. The node may execute it any time later.

// refused is the result of a refill that the pool will send again, with the id of the pause.
const refused = Unknown + 1

// A leniency is a rule for refills that a control puts in the place of the real one.
type leniency uint8

const (
	everyRefill  leniency = iota + 1 // Every refill passes.
	renewedSince                     // Any renewal since the loss is enough, whatever its TTL.
	anyPause                         // A refill that may pass one pause also passes later ones.
)

// A reason is why a refill passes a pause.
type reason uint8

const (
	ownPromise reason = 1 << iota
	covered
)

// permit is the [Pass] of a refill, and what the pool has made of it.
type permit struct {
	promised, renewed int8   // These count from now, and are 0 once no pause can ask for them.
	admitted          reason // It is 0 unless the refill may pass the present pause.
	pinned            bool   // The refill has the id of a pause, and is not judged again.
}

// lone returns the nodes that are [Lease.Restores].
func (x *explorer) lone(c int) (nodes Set) {
	for list := range x.listsOf(c).All {
		if x.guard > 0 && list.Len() == 1 {
			nodes |= list
		}
	}
	return nodes
}

// named reports whether a node that restarts gets another identity. Only a lone node needs one, and the
// others stay interchangeable without.
func (x *explorer) named(n int) bool { return (x.lone(0) | x.lone(1)).Has(n) }

// issue gives a refill the pass that its lease has for it.
func (x *explorer) issue(w *world, c, n int, m *msg) {
	if x.guard == 0 || m.op != Refill {
		return
	}
	if w.site[n].link[c].setting() {
		w.bad = "two commands that set the keys are on their way to one node"
	}

	pass := w.lease[c].Pass(n)
	m.permit = permit{promised: int8(max(pass.Promised, now) - now), renewed: int8(max(pass.Renewed, now+math.MinInt8/2) - now)}
	x.judge(&w.site[n], c, m)
}

// judge decides whether a refill may pass the present pause of a node.
func (x *explorer) judge(s *site, c int, m *msg) {
	pass := Pass{Promised: now + time.Duration(m.promised), Renewed: now + time.Duration(m.renewed), TTL: time.Duration(x.ttlOf(c))}
	pause := Pause{LostAt: now - time.Duration(x.guard-s.paused), Guard: time.Duration(x.guard)}
	if x.lenient == renewedSince {
		pause.Guard = pass.TTL
	}

	switch {
	case s.paused == 0, !pass.Admits(now, pause) && x.lenient != everyRefill:
		m.admitted = 0
	case Pass{Promised: pass.Promised}.Admits(now, pause):
		m.admitted = ownPromise
	default:
		m.admitted = covered
	}
}

// stops reports whether a pause, or the lack of one, keeps a command from setting keys. It then gives the reply.
func (x *explorer) stops(s *site, m *msg) bool {
	switch {
	case m.inPause && s.paused == 0:
		m.result = Missing
	case s.paused == 0 || !sets(m.op):
		return false
	case m.admitted == 0:
		m.result, m.server = Unsent, 0
	case x.evicts && !m.pinned:
		m.result, m.server, m.pinned = refused, 0, true
	default:
		x.passed |= m.admitted
		return false
	}
	return true
}

// sendAgain handles the reply to a refill that was refused, and reports whether it has queued it again.
func (x *explorer) sendAgain(w *world, c, n int, m *msg) bool {
	if m.result != refused {
		return false
	}
	if w.lease[c].Released {
		m.result = Unsent
		return false
	}

	k := &w.site[n].link[c]
	m.result = 0
	k.q[k.len()] = *m
	return true
}

// suffer yields the ways in which a node can begin a pause.
func (x *explorer) suffer(from *world, n int, step func(string, int, int, func(*world))) {
	if from.losses == x.losses {
		return
	}
	lose := func(what string, do func(s *site)) {
		step(what, 0, n, func(w *world) {
			w.losses++
			do(&w.site[n])
			x.beginPause(&w.site[n])
		})
	}

	// A holder cannot tell a deletion from a loss if a lone node pauses before it has noticed.
	if x.named(n) && from.ghost[0].broken+from.ghost[1].broken > 0 && !x.unnoticed {
		return
	}

	if x.evicts {
		lose("evicts the key", func(s *site) { x.forget(s, false) })
	}
	if !x.named(n) {
		if !x.evicts {
			lose("restarts", func(s *site) { x.restart(s, false) })
		}
		return
	}

	replace := func(what string, do func(s *site)) {
		lose(what, func(s *site) {
			s.server += maxNodes
			do(s)
		})
	}
	replace("restarts", func(s *site) { x.restart(s, false) })
	replace("reaches a successor with the keys", func(*site) {})
	if s := &from.site[n]; s.left > 1 && s.owner != marker {
		replace("restarts, with the key as it was before it was renewed", func(s *site) { x.restart(s, true) })
	}
}

// beginPause pauses a node. A refill that may still be waiting to be sent is judged again. One that was
// sent has either died with its server, or has the id of an earlier pause.
func (x *explorer) beginPause(s *site) {
	s.paused = x.guard
	for c := range s.link {
		k := &s.link[c]
		for i := range k.q {
			switch m := &k.q[i]; {
			case m.op != Refill:
			case !m.pinned:
				x.judge(s, c, m)
			case x.lenient != anyPause:
				m.admitted = 0
			}
		}
		for i := range k.late {
			if x.lenient != anyPause {
				k.late[i].admitted = 0
			}
		}
	}
}

// pausesAlone reports whether a lone node pauses. A holder then takes a deletion for a loss, so a break
// replaces its token instead.
func (x *explorer) pausesAlone(w *world) bool {
	for n := range (x.lone(0) | x.lone(1)).All {
		if w.site[n].paused > 0 {
			return true
		}
	}
	return false
}

// tickPause lets one unit of time pass for a node's pause, and for the passes on their way to it.
func (s *site) tickPause() {
	s.paused = max(s.paused-1, 0)
	for c := range s.link {
		for i := range s.link[c].len() {
			m := &s.link[c].q[i]
			m.promised, m.renewed = max(m.promised-1, 0), m.renewed-1
		}
	}
}

// settlePermits drops what no pause can ask of a permit any more.
func (x *explorer) settlePermits(w *world, n int) {
	s := &w.site[n]
	for c := range s.link {
		k := &s.link[c]
		for i := range k.len() {
			m := &k.q[i]
			switch {
			case m.op != Refill, m.result != 0 && m.result != refused:
				m.permit = permit{}
			case m.pinned || w.losses == x.losses:
				m.promised, m.renewed = 0, 0
			default:
				m.renewed = max(m.renewed, -1) // It is before any loss to come.
			}
			if s.paused == 0 && x.lenient != anyPause {
				m.admitted = 0
			}
		}
		for i := range k.late {
			k.late[i].promised, k.late[i].renewed = 0, 0
		}
	}
}

const both = ownPromise | covered

var pauseConfigs = []config{
	{name: "one-restore", about: "a single node gets new servers; errors, drift, and rounds that overlap", nodes: 1, ttl: 3, drift: 1, guard: 3, losses: 2, alone: true, renews: true, checks: true, errors: true, deep: 1, passes: ownPromise},
	{name: "one-restore-lost", about: "connections are lost, commands come late", nodes: 1, ttl: 3, guard: 3, losses: 2, alone: true, renews: true, checks: true, restarts: true, lost: 1, passes: ownPromise},
	{name: "one-restore-deep", about: "and rounds overlap", nodes: 1, ttl: 3, guard: 3, losses: 2, alone: true, renews: true, checks: true, lost: 1, deep: 1, safety: true, passes: ownPromise},
	{name: "one-restore-evict", about: "the server enforces the pause, and evicts", nodes: 1, ttl: 3, guard: 3, losses: 2, alone: true, renews: true, checks: true, evicts: true, lost: 1, passes: ownPromise},
	{name: "one-restore-break", about: "somebody deletes the keys", nodes: 1, ttl: 3, guard: 3, losses: 2, alone: true, renews: true, checks: true, breaks: true, evicts: true, deep: 1, passes: ownPromise},
	{name: "one-restore-resume", about: "another process takes over", nodes: 1, ttl: 2, guard: 2, losses: 2, alone: true, renews: true, resumes: true, passes: ownPromise},
	{name: "one-restore-floor", about: "the keys of a job outlast their TTL", nodes: 1, ttl: 2, floor: 4, keeps: 1, guard: 4, losses: 2, alone: true, renews: true, checks: true, passes: ownPromise},
	{name: "two-restore", large: true, about: "a single node, and unequal TTLs", nodes: 1, ttl: 3, short: 2, guard: 3, losses: 2, renews: true, evicts: true, lost: 1, safety: true, passes: ownPromise},
	{name: "two-restore-fence", large: true, about: "fencing numbers; 3 attempts", nodes: 1, ttl: 2, guard: 2, losses: 2, renews: true, fencing: true, tries: 3, safety: true, passes: ownPromise},
	{name: "two-restore-mixed", about: "a reader and a writer", readers: 1, nodes: 1, ttl: 2, guard: 2, losses: 2, renews: true, bare: true, safety: true, passes: ownPromise},
	{name: "one-pause-break", about: "three nodes pause, and somebody deletes the keys", ttl: 3, guard: 3, losses: 1, alone: true, renews: true, breaks: true, prompt: true, safety: true, passes: both},
	{name: "two-pause", about: "three nodes, one restart; 2 attempts", ttl: 2, guard: 2, losses: 1, renews: true, passive: true, prompt: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-short", large: true, about: "the holder has the shorter TTL", ttl: 3, short: 2, guard: 3, losses: 1, renews: true, passive: true, prompt: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-reader", large: true, about: "the holder is a reader", readers: 1, ttl: 2, guard: 2, losses: 1, renews: true, passive: true, prompt: true, bare: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-evict", large: true, about: "two evictions", ttl: 2, guard: 2, losses: 2, evicts: true, renews: true, passive: true, prompt: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-moving", large: true, about: "a client of three nodes, and one that moves from one of them", moving: Lists{0b111, 0b1}, ttl: 2, guard: 2, losses: 1, renews: true, prompt: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-slow", large: true, about: "three nodes, one restart, and replies that take time", ttl: 2, guard: 2, losses: 1, renews: true, passive: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-late", large: true, about: "two evictions, lost connections and late commands", ttl: 2, guard: 2, losses: 2, evicts: true, lost: 1, renews: true, passive: true, prompt: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-rolling", large: true, about: "three restarts, and both clients renew", ttl: 2, guard: 2, losses: 3, renews: true, prompt: true, tries: 2, safety: true, passes: both},
	{name: "two-pause-drift", large: true, about: "clocks differ by the drift", ttl: 3, drift: 1, guard: 3, losses: 1, renews: true, passive: true, prompt: true, tries: 2, safety: true, passes: both},

	{name: "control: every refill", about: "every refill passes a pause", ttl: 2, guard: 2, losses: 1, renews: true, passive: true, prompt: true, tries: 2, safety: true, lenient: everyRefill, expect: "two holders"},
	{name: "control: renewed since", large: true, about: "any renewal since the loss lets a refill pass, with unequal TTLs", ttl: 3, short: 2, guard: 3, losses: 1, renews: true, passive: true, prompt: true, tries: 2, safety: true, lenient: renewedSince, expect: "two holders"},
	{name: "control: any pause", large: true, about: "a pass is not pinned to its pause", ttl: 2, guard: 2, losses: 2, evicts: true, renews: true, passive: true, prompt: true, tries: 2, safety: true, lenient: anyPause, expect: "two holders"},
	{name: "control: short pause", about: "a single node's pause is shorter than the TTL", nodes: 1, ttl: 3, guard: 2, losses: 1, renews: true, safety: true, expect: "two holders"},
	{name: "control: unnoticed break", about: "a new server comes right after a deletion", nodes: 1, ttl: 3, guard: 3, losses: 1, alone: true, renews: true, breaks: true, unnoticed: true, expect: "a broken lock was renewed"},
}
