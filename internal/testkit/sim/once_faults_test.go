package sim_test

import (
	"context"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// The steps of a call of DoOnce. Most have the name of their script.
const (
	stepAcquire = "acquire"
	stepConfirm = "confirm"
	stepPeek    = "inspect"
	stepCheck   = "check" // a renewal that only asks whether the key is still there
	stepRenew   = "renew"
	stepRelease = "release"
)

// The faults that can strike at a step.
const (
	stopBefore = "stop before the command"
	stopAfter  = "stop before the reply"
	crashes    = "crash"
	cutBefore  = "cut before the command"
	cutAfter   = "cut before the reply"
	cutsStep   = "cut before each command of a step"
	runsLate   = "late command"
	proxyError = "error from a proxy"
	cutOff     = "partition"
	nodeHangs  = "hanging node"
	nodeIsDown = "stopped node" // It keeps its keys.
)

// This fault strikes between two steps.
const stopAfterAttempt = "stop after attempt"

var (
	jobSteps  = []string{stepAcquire, stepConfirm, stepPeek, stepCheck, stepRenew, stepRelease}
	jobFaults = []string{
		stopBefore, stopAfter, crashes, cutBefore, cutAfter, cutsStep, runsLate, proxyError, cutOff, nodeHangs, nodeIsDown,
	}
)

func stepOf(script *scripts.Script, args []string) string {
	if isCheck(script, args) {
		return stepCheck
	}
	return plainName(script)
}

// An aimedFault strikes when the nth command of one step of a replica reaches a node.
type aimedFault struct {
	kind, step string
	nth        int
	length     time.Duration
	reply      redis.Error // of a proxy
	targets    map[int]*faultTarget
	struck     bool
}

// A faultTarget is the state of a fault on one node.
type faultTarget struct {
	seen  int       // commands of the fault's step
	until time.Time // when the fault is over
}

// aimFaults gives a round a few faults of any kind, and often a combination that chance would rarely make.
func (h *schedule) aimFaults(round []*replica, paused bool) {
	r, first := h.random, round[0] // The first replica is the likeliest to run the job.
	attempt := []string{stepAcquire}
	if h.fencing && h.cluster.Len() > 1 {
		attempt = append(attempt, stepConfirm)
	}
	brief := func() time.Duration { return between(r, 0, h.wait) }
	// A long fault can outlast the pause of a guard and a whole run after it.
	long := func() time.Duration { return between(r, 1, 4*(max(h.window, h.ttl)+h.wait+guardLinger)) }

	switch roll := r.IntN(7); {
	case roll < 3 && paused: // A replica misses a part of the pause.
		p := pick(r, round)
		p.stopsAt, p.stopsFor = 1+r.IntN(8), long()
	case roll == 4: // A replica stops when it has just won or lost.
		p := pick(r, round)
		p.stopsAt, p.stopsFor = 1, pick(r, []time.Duration{brief(), between(r, h.window/2, h.window+h.wait), long()})
	case roll < 2: // An attempt fails, and so does its cleanup.
		h.aim(first, pick(r, []string{cutBefore, cutAfter, proxyError, proxyError}), pick(r, attempt), 1, brief()/2)
		h.aim(first, pick(r, []string{cutBefore, cutsStep, cutsStep, runsLate}), stepRelease, 1, brief())
	case roll == 3: // A run crashes after it has renewed its lock.
		first.work = 2 * h.window
		h.aim(first, crashes, stepRenew, 1+r.IntN(3), 0)
	case roll >= 5 && len(round) > 1: // A run loses its lock and ends just before the last call.
		first.work, first.heedsLoss = between(r, h.window*92/100, h.window*97/100), false
		round[1].start = between(r, first.work, h.window)
		if h.maxHold == 0 {
			h.aim(first, pick(r, []string{cutBefore, cutOff}), stepCheck, 1, between(r, h.window*3/4, first.work))
		}
	}
	steps := slices.Concat(attempt, attempt, []string{stepPeek, stepCheck, stepRenew, stepRelease})
	for range r.IntN(3) + 1 - min(len(first.faults), 1) {
		length := pick(r, []time.Duration{0, brief(), brief(), between(r, 0, h.window+h.wait), long()})
		nth := pick(r, []int{1, 1, 1, 2, 2 + r.IntN(5)})
		h.aim(pick(r, []*replica{first, pick(r, round)}), pick(r, jobFaults), pick(r, steps), nth, length)
	}
}

// aim gives a replica a fault on some nodes, and more often than not on all.
func (h *schedule) aim(p *replica, kind, step string, nth int, length time.Duration) {
	r := h.random
	f := &aimedFault{
		kind: kind, step: step, nth: nth, length: length, targets: make(map[int]*faultTarget),
		reply: pick(r, []redis.Error{"ERR unknown", "ERR Connection reset by peer"}),
	}
	nodes := r.Perm(h.cluster.Len())
	for _, node := range nodes[:pick(r, []int{len(nodes), 1 + r.IntN(len(nodes))})] {
		f.targets[node] = &faultTarget{}
	}
	p.faults = append(p.faults, f)
}

// intercept lets the faults of a replica strike, and returns what becomes of its command.
func (h *schedule) intercept(node, client int, script *scripts.Script, keys, args []string) (m sim.Mishap) {
	if !slices.Contains(keys, jobName) {
		return m
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	p, step := h.replicas[client], stepOf(script, args)
	for _, f := range p.faults {
		target := f.targets[node]
		if target == nil {
			continue
		}
		if f.step == step {
			if target.seen++; target.seen == f.nth {
				target.until = time.Now().Add(f.length)
				m = h.strikeLocked(f, p, node)
				continue
			}
		}
		// After a cut, the node stays out of the replica's reach for the length of the fault.
		cuts := f.kind == cutBefore || f.kind == cutAfter || f.kind == cutsStep && f.step == step
		if cuts && time.Now().Before(target.until) {
			m = sim.Mishap{CutBefore: true}
		}
	}
	return m
}

func (h *schedule) strikeLocked(f *aimedFault, p *replica, node int) sim.Mishap {
	h.logLocked(p.String(), "%s at %s %d on node %d, for %v", f.kind, f.step, f.nth, node+1, f.length)
	h.counts[f.kind]++
	h.counts[f.step]++
	n, first, end := h.cluster.Node(node), !f.struck, time.Now().Add(f.length)
	if f.struck = true; f.kind != crashes && f.kind != proxyError {
		h.faultsEnd = latest(h.faultsEnd, end)
		if first {
			h.allowDelayLocked(f, p)
		}
	}
	// The node is locked, so other goroutines change it.
	meanwhile := func(begin, end func()) {
		go func() { begin(); time.Sleep(f.length); end() }()
	}
	switch f.kind {
	case stopBefore, stopAfter:
		if first {
			h.stopLocked(p, f.length)
		}
		if f.kind == stopBefore {
			return sim.Mishap{Delay: time.Until(p.stoppedUntil)}
		}
	case crashes:
		if !p.crashed {
			p.crashed, p.ended = true, time.Now()
			go func() { h.cluster.Crash(p.client); p.kill() }()
		}
	case cutBefore, cutsStep:
		return sim.Mishap{CutBefore: true}
	case cutAfter:
		return sim.Mishap{CutAfter: true}
	case proxyError:
		return sim.Mishap{Reply: f.reply}
	case runsLate:
		return sim.Mishap{Delay: f.length}
	case cutOff:
		meanwhile(func() { n.SetApart(p.client, true) }, func() { n.SetApart(p.client, false) })
	case nodeHangs:
		meanwhile(n.Hang, n.Resume)
	case nodeIsDown:
		meanwhile(n.Stop, func() { n.Start(nil) })
	}
	return sim.Mishap{}
}

// allowDelayLocked notes that a fault can hold commands up until it is over and their replica has
// reconnected. A command that is late makes its keys end that much later.
func (h *schedule) allowDelayLocked(f *aimedFault, struck *replica) {
	for _, p := range h.replicas {
		if p == struck || f.kind == nodeHangs || f.kind == nodeIsDown {
			p.delayed += f.length + warmUp
		}
	}
}

func (h *schedule) stopLocked(p *replica, length time.Duration) {
	p.stoppedUntil = latest(p.stoppedUntil, time.Now().Add(length))
	h.faultsEnd = latest(h.faultsEnd, p.stoppedUntil)
	go func() {
		h.cluster.Pause(p.client, true)
		h.awaitContinue(p)
		h.cluster.Pause(p.client, false)
	}()
}

// awaitContinue returns when the replica is not stopped.
func (h *schedule) awaitContinue(p *replica) {
	for {
		h.mu.Lock()
		left := time.Until(p.stoppedUntil)
		h.mu.Unlock()
		if left <= 0 {
			return
		}
		time.Sleep(left)
	}
}

// A stopper may stop a replica at the end of an attempt, and holds up its caller while it is stopped.
type stopper struct {
	h *schedule
	p *replica
}

func (s stopper) Observe(_ context.Context, e redlock.Event) {
	if _, ok := e.(redlock.Attempted); !ok {
		return
	}
	h, p := s.h, s.p
	h.mu.Lock()
	if p.attempts++; p.attempts == p.stopsAt {
		h.logLocked(p.String(), "%s %d, for %v", stopAfterAttempt, p.attempts, p.stopsFor)
		h.counts[stopAfterAttempt]++
		p.delayed += p.stopsFor + warmUp
		h.stopLocked(p, p.stopsFor)
	}
	h.mu.Unlock()
	h.awaitContinue(p)
}
