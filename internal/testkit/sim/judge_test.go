package sim_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// A judge knows the true time, and what is on the nodes. It is guarded by the
// record's mutex, which is never held while a node is asked: nodes call with
// their mutexes held.
type judge struct {
	holders  []*holder // all of them
	valid    []*holder // those that had validity left when last looked at
	given    []given
	refusals map[refusal]time.Time // the last one
	grants   map[refusal]time.Time // of the names to the client
	refilled map[onNode]bool       // after a refused renewal, whether the node has set the keys again
	lines    map[string]waiting
	silenced map[onNode]bool        // a release has been written
	confirms map[onNode]int         // written before the release, and not repeated after it
	checks   map[onNode]int         // likewise
	flushed  map[int]bool           // nodes that have lost their scripts
	shared   map[string]bool        // tokens of locks that were handed on
	forgot   []map[memory]time.Time // by node: until when it would have kept what it forgot
	evicted  map[int]time.Time      // by node: when it has last evicted a key
}

// given is a fencing token that was handed out.
type given struct {
	at     time.Time
	names  []string
	number uint64
}

// A refusal is what a node has told a client: that it does not grant these
// names, or, of one of them, that it is the one that others hold.
type refusal struct {
	node, client int
	names, held  string
}

func refusalOf(node, client int, names []string, held string) refusal {
	return refusal{node, client, strings.Join(names, " "), held}
}

// onNode is what a client may have of a token on a node.
type onNode struct {
	node, client int
	token        string
}

// A memory is a lock that a node held.
type memory struct {
	key, token string
}

// A holder is a lock as its holder sees it.
type holder struct {
	*redlock.Lock
	process *process
	ttl     time.Duration
	renewed bool            // in the background
	bounded bool            // it has a maximum hold
	firm    bool            // its keys are on a quorum of nodes to which nothing happens
	context context.Context // that ends with the lock, if somebody has asked for one

	// Guarded by the record's mutex.
	done     <-chan struct{} // if it is watched
	ended    time.Time       // when its validity was seen to be over
	released bool
}

func newJudge(nodes int) judge {
	return judge{
		refusals: make(map[refusal]time.Time),
		grants:   make(map[refusal]time.Time),
		lines:    make(map[string]waiting),
		refilled: make(map[onNode]bool),
		silenced: make(map[onNode]bool),
		confirms: make(map[onNode]int),
		checks:   make(map[onNode]int),
		flushed:  make(map[int]bool),
		evicted:  make(map[int]time.Time),
		shared:   make(map[string]bool),
		forgot:   slices.Repeat([]map[memory]time.Time{{}}, nodes),
	}
}

func (h *holder) watch() {
	done := h.Done()
	h.process.mu.Lock()
	defer h.process.mu.Unlock()
	h.done = done
}

// until returns when the validity ends in true time, as it is now.
func (h *holder) until() time.Time { return time.Now().Add(h.trueTime(h.Validity())) }

// trueTime is how long the holder's clock takes to count d. It is a few
// nanoseconds on the lenient side, for floating point.
func (h *holder) trueTime(d time.Duration) time.Duration {
	return time.Duration(float64(d)/h.process.clock.Rate) - 10
}

// A call is an acquisition that has begun.
type call struct {
	how     string
	at      time.Time
	since   time.Time // like at; earlier if others of the process were waiting for the same names then
	names   []string
	maxHold time.Duration // that it asks for; 0: none
	highest uint64        // the largest fencing token that its own must exceed
	resumes bool          // it takes over a lock that is held
	twin    bool          // and so does another at the same time
}

func (w *world) begin(p *process, how string, names []string) call {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logLocked(p.String(), "%s %v", how, names)
	c := call{how: how, at: time.Now(), names: names}
	// If no guard makes up for lost counters, the nodes' clocks order only tokens that are far enough apart.
	if w.losesCounters && (w.unguarded || how == "Resume") {
		c.highest = w.highestLocked(names, c.at.Add(-w.apart-time.Second-time.Millisecond))
	} else {
		c.highest = w.highestLocked(names, c.at)
	}
	// Callers who wait for the same names form a line. Each knows what the first of them was told.
	line := w.lines[c.line(p)]
	if line.callers == 0 {
		line.since = c.at
	}
	c.since = line.since
	line.callers++
	w.lines[c.line(p)] = line
	return c
}

// endedLocked notes that the call has returned.
func (w *world) endedLocked(p *process, c call) {
	line := w.lines[c.line(p)]
	line.callers--
	w.lines[c.line(p)] = line
}

// line names the line in which the call waits, if it waits.
func (c call) line(p *process) string {
	names := slices.Compact(slices.Sorted(slices.Values(c.names)))
	return fmt.Sprint(p, slices.Contains([]string{"Acquire", "AcquireAll", "Do"}, c.how), names)
}

// waiting is a line of callers.
type waiting struct {
	callers int
	since   time.Time
}

// highestLocked returns the largest fencing token for any of the names up to a moment.
func (w *world) highestLocked(names []string, until time.Time) uint64 {
	highest := uint64(0)
	for _, g := range w.given {
		if !g.at.After(until) && haveCommon(g.names, names) {
			highest = max(highest, g.number)
		}
	}
	return highest
}

// acquired takes the outcome of an acquisition, and judges it.
func (w *world) acquired(h *holder, k *redlock.Lock, err error, c call) *holder {
	p := h.process
	if err != nil {
		w.log(p.String(), "%s %v: %v", c.how, c.names, outcome{err})
		w.failed(p, err, c)
		return nil
	}
	h.Lock = k
	h.firm = w.well() && w.support(h, h.trueTime(k.Validity()), w.untroubled()...) >= lease.Quorum(w.nodes)
	number, names := k.FencingToken(), k.Names()
	w.mu.Lock()
	w.endedLocked(p, c)
	w.logLocked(p.String(), "HOLDS %v as %s: %d, valid for %v", names, short(k.Token()), number, k.Validity())
	w.counts["acquired"]++
	if len(names) > 1 {
		w.counts["acquired several names"]++
	}
	if c.resumes {
		w.replaceLocked(h)
	}
	if k.Shared() {
		w.counts["readers"]++
	} else if w.fencing {
		w.counts["fencing tokens"]++
		if number <= c.highest {
			w.violatedLocked("%s holds %v with token %d, though %d had been returned before it began", p, names, number, c.highest)
		}
		if c.highest > 0 && w.counts["lost counters"] > 0 {
			w.counts["judged after a loss of counters"]++
		}
		// While there is one holder at a time, tokens also grow in the order in which calls return.
		ordered := !w.unguarded && !c.twin && (!c.resumes || !w.losesCounters)
		if last := w.highestLocked(names, time.Now()); ordered && number <= last {
			w.violatedLocked("%s holds %v with token %d, though %d was returned before this was", p, names, number, last)
		}
		w.given = append(w.given, given{time.Now(), names, number})
	}
	w.holders = append(w.holders, h)
	w.valid = append(w.valid, h)
	w.mu.Unlock()
	w.look()
	return h
}

// replaceLocked ends what others have of a lock that was handed on: they must
// not use it any more.
func (w *world) replaceLocked(h *holder) {
	w.counts["resumed"]++
	w.shared[h.Token()] = true
	replaced := func(other *holder) bool { return other.Token() == h.Token() }
	for _, other := range w.holders {
		if !replaced(other) {
			continue
		}
		other.released = true
		if w.fencing && other.FencingToken() == h.FencingToken() {
			w.violatedLocked("%s resumed %v from %s, and has the same token %d", h.process, h.Names(), other.process, h.FencingToken())
		}
	}
	w.valid = slices.DeleteFunc(w.valid, replaced)
	w.holders = slices.DeleteFunc(w.holders, replaced)
}

// holderOf returns who holds a lock, or held it last.
func (w *world) holderOf(token string) *holder {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.holders[slices.IndexFunc(w.holders, func(h *holder) bool { return h.Token() == token })]
}

// failed judges why an acquisition failed.
func (w *world) failed(p *process, err error, c call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endedLocked(p, c)
	failed, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok {
		if !errors.Is(err, redlock.ErrClosed) && !errors.Is(err, redlock.ErrLost) {
			w.violatedLocked("%s: %s %v: %v", p, c.how, c.names, err)
		}
		return
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		w.counts["cancelled"]++
	}
	if errors.Is(err, redlock.ErrClosed) && !p.closed.Load() {
		w.violatedLocked("%s: %s %v: %v", p, c.how, c.names, err)
	}
	if c.resumes {
		if errors.Is(err, redlock.ErrTaken) {
			w.violatedLocked("%s: %s %v: %v", p, c.how, c.names, err)
		}
		return // the rest is for undecided and lostTruly
	}
	w.countedLocked(p, failed)
	if failed.Op != "acquire" || w.misled { // one node may have refused under two addresses
		return
	}
	if errors.Is(err, redlock.ErrTaken) && failed.Refused == 0 && w.grantedLocked(p, failed.Names, c.since) {
		w.counts["taken by another caller of the process"]++
	} else if errors.Is(err, redlock.ErrTaken) {
		w.counts["ErrTaken"]++
		if refused := w.refusedLocked(p, failed, "", c.since); failed.Refused == 0 || refused < failed.Refused {
			w.violatedLocked("%s: taken, though %d nodes had refused: %v", p, refused, err)
		}
		for _, name := range failed.Held {
			if w.refusedLocked(p, failed, name, c.since) == 0 {
				w.violatedLocked("%s: %q is held, though no node has said so: %v", p, name, err)
			}
		}
	}
	if errors.Is(err, redlock.ErrNoQuorum) {
		w.counts["ErrNoQuorum"]++
		// A late reply may have come when too many had failed already. Without a refusal nobody is known to hold the lock.
		// Nodes that are silent make an outage before they have failed: at the caller's deadline, and for a
		// cancelled caller after the node timeout. That one can wake before its pools do, if its process was frozen.
		overdue := errors.Is(err, context.DeadlineExceeded) || (errors.Is(err, context.Canceled) && c.took(p) > nodeTimeout)
		silent := overdue && failed.Granted+failed.Refused < failed.Quorum
		if !tooLate(err) && !silent && failed.Refused > 0 && failed.Failed <= w.nodes-lease.Quorum(w.nodes) {
			w.violatedLocked("%s: no quorum, though %d nodes failed: %v", p, failed.Failed, err)
		}
		if c.outlastedMaxHold(p, failed) {
			w.counts["granted after the maximum hold"]++
		} else if w.well() {
			w.violatedLocked("%s: no quorum, though a majority is well: %v", p, err)
		}
	}
}

// took returns how long the call has lasted, by the clock of its process.
func (c call) took(p *process) time.Duration {
	return time.Duration(float64(time.Since(c.at)) * p.clock.Rate)
}

// outlastedMaxHold reports whether a quorum has granted the lock, but only after its maximum hold.
// That exception to promise 6 needs no slow node, because an attempt can wait for rivals to withdraw.
func (c call) outlastedMaxHold(p *process, failed *redlock.QuorumError) bool {
	if c.maxHold == 0 || c.took(p) < c.maxHold {
		return false
	}
	// The hold counts from the last attempt, which may have begun long after the call.
	inTime := 0
	for _, node := range failed.Nodes {
		if node.Vote == redlock.VoteGranted && node.Took < c.maxHold {
			inTime++
		}
	}
	return failed.Granted >= failed.Quorum && inTime < failed.Quorum
}

// tooLate says that it was the time that ran out.
func tooLate(err error) bool {
	return strings.Contains(err.Error(), "too late") || strings.Contains(err.Error(), "too little of the")
}

// overdueGrants counts the grants that came after the node timeout, if the error blames that. A Resume
// that has given up on a node still waits for the others, and so can see these.
func overdueGrants(failed *redlock.QuorumError) int {
	if !strings.Contains(failed.Detail, "only after the node timeout") {
		return 0
	}
	count := 0
	for _, node := range failed.Nodes {
		if node.Vote == redlock.VoteGranted && node.Took >= nodeTimeout {
			count++
		}
	}
	return count
}

// noteRefillLocked records which nodes have refused to renew a token, and whether they have set its keys since.
func (w *world) noteRefillLocked(at onNode, script *scripts.Script, reply any) {
	number, isNumber := reply.(int64)
	switch plainName(script) {
	case "renew", "reshare":
		if isNumber && number != 1 {
			w.refilled[at] = false
		}
	case "acquire", "share":
		if _, hasRefused := w.refilled[at]; hasRefused {
			w.refilled[at] = isNumber
		}
	}
}

// refilledLocked counts the nodes that have refused a renewal, but have got the keys since. A refill
// keeps a lock without renewing it, so these refusals do not show that the lock is lost.
//
// Whether a refill was allowed depends on which replies the client has received, and the judge does not
// know that. TestEveryState and TestALockThatAMajorityLostIsLost catch a refill that revives a deleted lock.
func (w *world) refilledLocked(p *process, h *holder, failed *redlock.QuorumError) int {
	if failed.Granted == 0 {
		return 0 // A lock that no node has must not be refilled.
	}
	count := 0
	for node, reply := range failed.Nodes {
		if reply.Vote == redlock.VoteRefused && w.refilled[onNode{node, p.number, h.Token()}] {
			count++
		}
	}
	return count
}

// grantedLocked reports whether a quorum has granted the names to the process since then.
func (w *world) grantedLocked(p *process, names []string, since time.Time) bool {
	count := 0
	for node := range w.nodes {
		if at, ever := w.grants[refusalOf(node, p.number, names, "")]; ever && !at.Before(since) {
			count++
		}
	}
	return count >= lease.Quorum(w.nodes)
}

// refusedLocked returns how many nodes have refused the names since then, or
// said that others hold one of them.
func (w *world) refusedLocked(p *process, failed *redlock.QuorumError, held string, since time.Time) int {
	count := 0
	for node := range w.nodes {
		refusals := []refusal{refusalOf(node, p.number, failed.Names, held)}
		for _, name := range failed.Names {
			if held == "" || name == held {
				refusals = append(refusals, refusalOf(node, p.number, nil, name)) // to a waiter
			}
		}
		if slices.ContainsFunc(refusals, func(r refusal) bool {
			at, ever := w.refusals[r]
			return ever && !at.Before(since)
		}) {
			count++
		}
	}
	return count
}

// countedLocked judges the votes in an error: a node to which nothing happens
// does not fail.
func (w *world) countedLocked(p *process, failed *redlock.QuorumError) {
	if troubled := w.nodes - len(w.untroubled()); w.well() && !p.closed.Load() && failed.Failed > troubled {
		w.violatedLocked("%s: %d nodes failed, though things happen to %d only: %v", p, failed.Failed, troubled, failed)
	}
}

// undecided judges the claim of a renewal, a release or a Resume of a lock that
// h holds that the replies decided nothing.
func (w *world) undecided(p *process, h *holder, err error, until time.Time) {
	failed, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.countedLocked(p, failed)
	if !errors.Is(err, redlock.ErrNoQuorum) {
		return
	}
	size := lease.Quorum(w.nodes)
	switch failed.Op {
	case "renew", "acquire": // a number for what was renewed
		w.counts["renewed without a quorum"]++
		granted := failed.Granted - overdueGrants(failed)
		refused := failed.Refused
		if refused > w.nodes-size {
			w.counts["refused by most, but not lost"]++
			refused -= w.refilledLocked(p, h, failed)
		}
		if !tooLate(err) && (granted >= size || refused > w.nodes-size) {
			w.violatedLocked("%s: no quorum to renew %v, though it had decided: %v", p, h.Names(), err)
		}
		if h.firm && time.Now().Before(until) {
			w.violatedLocked("%s: no quorum to renew %v, though a majority has it and is well: %v", p, h.Names(), err)
		}
	case "release":
		w.counts["released without a quorum"]++
		if failed.Granted+failed.Refused >= size {
			w.violatedLocked("%s: no quorum to release %v, though it had answered: %v", p, h.Names(), err)
		}
		if w.well() && !p.closed.Load() {
			w.violatedLocked("%s: no quorum to release %v, though a majority is well: %v", p, h.Names(), err)
		}
	}
}

// lostTruly judges an operation's claim that the lock is lost: if until, which
// was told before, has not come, the nodes must have forgotten it. An address that leads to another node looks the same.
func (w *world) lostTruly(h *holder, err error, until time.Time) {
	if errors.Is(err, redlock.ErrLost) && time.Now().Before(until) && !w.forgets && !w.misled && !h.bounded {
		w.violated("%s was told that %v is lost, though it was valid for %v: %v", h.process, h.Names(), time.Until(until), err)
	}
}

// released judges that all is over for the holder of a lock that was released.
func (w *world) released(h *holder, err error) {
	if errors.Is(err, redlock.ErrClosed) || h.process.closed.Load() {
		return // it may not have been released
	}
	if left := h.Validity(); left > 0 {
		w.violated("%s: %v is valid for %v after its release", h.process, h.Names(), left)
	}
	if h.Err() == nil {
		w.violated("%s: %v has no error after its release", h.process, h.Names())
	}
	if h.context != nil && h.context.Err() == nil {
		w.violated("%s: a context of %v goes on after its release", h.process, h.Names())
	}
	w.mu.Lock()
	w.counts["released"]++
	h.released = true
	w.mu.Unlock()
	w.look()
}

// endedByClose judges that whoever works under a lock has been told.
func (w *world) endedByClose(p *process) {
	w.mu.Lock()
	all := slices.Clone(w.holders)
	w.mu.Unlock()
	for _, h := range all {
		if h.process == p && (h.context != nil && h.context.Err() == nil || h.Err() == nil) {
			w.violated("%s: %v is held after Close", p, h.Names())
		}
	}
}

// written judges what a client sends: after a release nothing that sets the
// keys, and no renewal. (What a node has rejected because it had lost its
// scripts is sent again, unless it grants.) A confirmation touches only counters, so one that was
// in flight on a stale connection may be repeated, but no new one may be sent. The same holds for a
// check, which prolongs nothing.
func (w *world) written(node, client int, script *scripts.Script, _, args []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(args) == 0 { // The lookout reads the notice of a break.
		return
	}

	about := onNode{node, client, args[0]}
	switch {
	case script.Name == "release", script.Name == "unshare":
		w.silenced[about] = true
	case script.Name == "confirm" && !w.silenced[about]:
		w.confirms[about]++
	case script.Name == "confirm" && w.confirms[about] > 0:
		w.confirms[about]--
	case isCheck(script, args) && !w.silenced[about]:
		w.checks[about]++
	case isCheck(script, args) && w.checks[about] > 0:
		w.checks[about]--
	case w.misled: // two connections lead to one node, and have no order
	case !w.silenced[about], w.shared[args[0]], w.flushed[node] && !script.CanSetKeys():
	default:
		w.violatedLocked("client %d sends %s %s to node %d after the release", client+1, script.Name, short(args[0]), node+1)
	}
}

// isCheck reports whether a script only asks whether the token holds the keys.
func isCheck(script *scripts.Script, args []string) bool {
	return (script.Name == "renew" || script.Name == "reshare") && args[1] == "0"
}

// noteFlushed notes that a node is about to lose its scripts.
func (w *world) noteFlushed(node int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flushed[node] = true
}

// watch looks now and then.
func (w *world) watch(over <-chan struct{}) {
	for {
		select {
		case <-over:
			return
		case <-time.After(7 * time.Millisecond):
			w.look()
		}
	}
}

// look judges all locks at this moment.
func (w *world) look() {
	w.mu.Lock()
	valid := slices.Clone(w.valid)
	for _, h := range w.holders {
		if left := h.Validity(); !h.ended.IsZero() && left > 0 {
			w.violatedLocked("%s: %v had ended and is valid for %v again", h.process, h.Names(), left)
		}
	}
	w.mu.Unlock()
	left := make([]time.Duration, len(valid))
	for i, h := range valid {
		left[i] = h.Validity()
		if left[i] == 0 {
			w.ended(h)
		} else if support := w.support(h, h.trueTime(left[i])); support < lease.Quorum(w.nodes) {
			w.violated("%s holds %v for %v, but only %d nodes keep it for so long", h.process, h.Names(), left[i], support)
		}
	}
	for i, h := range valid {
		for k, other := range valid[:i] {
			if left[i] > 0 && left[k] > 0 && h.Token() != other.Token() && haveCommon(h.Names(), other.Names()) {
				if h.Shared() && other.Shared() {
					w.count("readers overlapped")
					continue
				}
				w.violated("%s holds %v for %v, and %s holds %v for %v",
					h.process, h.Names(), left[i], other.process, other.Names(), left[k])
			}
		}
	}
}

func haveCommon(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// ended judges a lock whose validity is over: it stays so, and whoever watches
// is told. (Timers follow true time, and clocks do not: a fast clock sees the
// end a little before the timer.)
func (w *world) ended(h *holder) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if h.ended.IsZero() {
		h.ended = time.Now()
		if h.firm && h.renewed && !h.bounded && !h.process.closed.Load() && errors.Is(h.Err(), redlock.ErrLost) {
			w.violatedLocked("%s: %v is renewed, a majority has it and is well, and it is lost: %v", h.process, h.Names(), h.Err())
		}
	}
	told := h.done == nil
	if !told {
		select {
		case <-h.done:
			told = true
		default:
		}
	}
	switch {
	case told:
		w.valid = slices.DeleteFunc(w.valid, func(other *holder) bool { return other == h })
	case time.Since(h.ended) > max(0, h.ttl-h.trueTime(h.ttl))+time.Millisecond:
		w.violatedLocked("%s is not told that %v ended %v ago", h.process, h.Names(), time.Since(h.ended))
	}
}

// support returns how many of these nodes, or of all, keep the holder's keys for
// d, or did so when they forgot.
func (w *world) support(h *holder, d time.Duration, among ...int) int {
	token, ends := h.Token(), time.Now().Add(d)
	count := 0
	for node := range w.nodes {
		if among != nil && !slices.Contains(among, node) {
			continue
		}
		all := true
		w.cluster.Node(node).Store(func(s *sim.Store) {
			w.mu.Lock() // The node is locked first, or it could evict a key that forgot does not have.
			forgot := w.forgot[node]
			w.mu.Unlock()
			for _, name := range h.Names() {
				ttl, ok := s.Holders(name)[token]
				now := ok && ttl >= d
				before := !forgot[memory{name, token}].Before(ends)
				all = all && (now || before)
			}
		})
		if all {
			count++
		}
	}
	return count
}

// noteForgotten notes what a node that is down is about to forget.
func (w *world) noteForgotten(node int) {
	w.cluster.Node(node).Store(func(s *sim.Store) { w.noteLost(node, memories(s)) })
}

// memories returns until when a node keeps each of its locks.
func memories(s *sim.Store) map[memory]time.Time {
	all := make(map[memory]time.Time)
	for _, key := range locks(s) {
		for token, ttl := range s.Holders(key) {
			all[memory{key, token}] = time.Now().Add(ttl)
		}
	}
	return all
}

// noteLost notes promises that a node does not keep.
func (w *world) noteLost(node int, forgot map[memory]time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(forgot) == 0 {
		return
	}
	w.counts["forgotten keys"]++
	all := maps.Clone(w.forgot[node]) // it may be being read
	for m, until := range forgot {
		all[m] = latest(all[m], until) // A restored key may end before the one that it replaces.
	}
	w.forgot[node] = all
}

// locks returns the keys of locks on a node.
func locks(s *sim.Store) []string {
	return slices.DeleteFunc(s.Keys(), func(key string) bool { return strings.HasPrefix(key, "redlock:") })
}

// nothingLeft judges what is on the nodes once everything is well: locks that
// somebody has got and not released, and nothing else.
//
// A Locker that was closed while nodes did not answer has given up after a
// while, and of a lock that was handed on a vote may have been late.
func (w *world) nothingLeft(nodes []int) {
	w.mu.Lock()
	kept := make(map[string]bool)
	for _, h := range w.holders {
		kept[h.Token()] = kept[h.Token()] || !h.released
	}
	w.mu.Unlock()
	for _, node := range nodes {
		var left []memory
		w.cluster.Node(node).Store(func(s *sim.Store) {
			for _, key := range locks(s) {
				for token := range s.Holders(key) {
					left = append(left, memory{key, token})
				}
			}
		})
		for _, m := range left {
			key, token := m.key, m.token
			_, owner, _ := strings.Cut(token, ".")
			i := slices.IndexFunc(w.processes, func(p *process) bool { return p.String() == owner })
			gaveUp := w.misled || !w.calm() && i >= 0 && w.processes[i].closed.Load()
			if !kept[token] && !gaveUp && !w.shared[token] {
				w.violated("%s is left on node %d under %s of %s, who does not hold it", key, node+1, short(token), owner)
			}
		}
	}
}
