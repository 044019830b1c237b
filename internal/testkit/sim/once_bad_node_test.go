package sim_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/internal/testkit/sim"
	"github.com/redquorum/go-redlock/redlock"
)

// TestAShortJobOutlastsTheLossOfANode has some processes start a job that takes no time. Then a node
// crashes or restarts empty, and a late caller must still skip the job.
func TestAShortJobOutlastsTheLossOfANode(t *testing.T) {
	s := newSearch(t, 800, playLostNode)
	s.require(t, s.run(t))
}

func playLostNode(seed uint64) *record {
	j := newShortJob(seed)
	r := j.random
	j.byMinHold = r.IntN(3) == 0
	isNew := r.IntN(2) == 0
	j.title += fmt.Sprintf(", minimum hold %v, new processes %v", j.byMinHold, isNew)

	// A new process can finish on the near nodes before it has a connection to the others.
	lockers := j.connect(pick(r, []int{1, 2, 2, 3, 5}), pick(r, []distances{oneHost, oneRegion, otherRegions}))
	if !isNew {
		j.warmUp(lockers)
		j.troubleAndHeal(j.cluster.Node(r.IntN(j.cluster.Len())))
	}
	if r.IntN(4) == 0 {
		j.log("node", "1 has the key of a loser that is slow to withdraw it")
		j.cluster.Node(0).Store(func(s *sim.Store) { s.Set(jobName, "loser", between(r, time.Millisecond, 140*time.Millisecond)) })
	}
	j.callAll(lockers, pick(r, []time.Duration{0, 0, 5 * time.Millisecond}))

	time.Sleep(between(r, 0, shortJobWindow/2))
	for _, number := range r.Perm(j.cluster.Len())[:j.cluster.Len()/2] {
		j.log("node", "%d stops", number+1)
		j.cluster.Node(number).Stop()
		if r.IntN(2) == 0 {
			j.cluster.Node(number).Start((*sim.Store).Flush)
		}
	}
	j.callAll(j.connect(1, oneHost), 0)
	return j.end()
}

// TestASkipIsPromptBesideABadNode has some processes start a job at once, so that they split the
// votes of the healthy nodes. The losers must not watch the winner for a whole wait.
func TestASkipIsPromptBesideABadNode(t *testing.T) {
	s := newSearch(t, 800, playSkipBesideABadNode)
	s.require(t, s.run(t))
}

func playSkipBesideABadNode(seed uint64) *record {
	j := newShortJob(seed)
	r := j.random
	lockers := j.connect(pick(r, []int{2, 2, 3, 5}), oneHost)
	j.warmUp(lockers)

	n := j.cluster.Node(r.IntN(j.cluster.Len()))
	switch r.IntN(3) {
	case 0:
		n.Hang()
		defer n.Resume()
	case 1:
		n.SetErrors(sim.Instead)
	default:
		n.Stop()
	}
	time.Sleep(pick(r, []time.Duration{0, time.Second}))

	if took := j.callAll(lockers, 0); took > shortJobWait/2 {
		j.violated("the last call has returned after %v", took)
	}
	return j.end()
}

// TestThreeCallersDoNotSkipInACircle gives each caller one node, and has the next one refuse it. Its
// attempt reaches the third node only after it has given up, and stays there for the next look. So
// each caller sees the failed attempt of a rival on a quorum.
func TestThreeCallersDoNotSkipInACircle(t *testing.T) {
	s := newSearch(t, 160, playCircle)
	s.require(t, s.run(t))
}

func playCircle(seed uint64) *record {
	j := newShortJobOn(3, seed)
	lockers := j.connect(3, oneHost)
	j.warmUp(lockers)

	// These are the earliest times of each step, on a caller's own node and on the two after it.
	late := between(j.random, 150*time.Millisecond, 400*time.Millisecond)
	gap := between(j.random, 5*time.Millisecond, 20*time.Millisecond)
	gates := []map[string]time.Duration{
		{stepRelease: late, stepPeek: late + 2*gap},
		{stepAcquire: 3 * time.Millisecond},
		{stepAcquire: late + gap, stepRelease: late + 5*gap},
	}

	began := time.Now()
	for i := range j.cluster.Len() {
		j.cluster.Node(i).Store(func(*sim.Store) { // This holds the node's mutex.
			j.cluster.Node(i).Intercept = func(node, client int, script *scripts.Script, _, args []string) sim.Mishap {
				gate := gates[(node+3-client)%3][stepOf(script, args)]
				return sim.Mishap{Delay: time.Until(began.Add(gate))}
			}
		})
	}
	j.callAll(lockers, 0)
	return j.end()
}

const (
	shortJobWindow = 15 * time.Second
	shortJobWait   = 5 * time.Second
)

// A shortJob is the history of a job that is due once, and takes no time. It must run exactly once,
// and no caller may get an error.
type shortJob struct {
	record
	cluster   *sim.Cluster
	random    *rand.Rand // Only the goroutine that plays the history uses random.
	clients   int
	byMinHold bool // The job is a try with a minimum hold, and no call of DoOnce.
	runs      atomic.Int32
}

// A jobCaller is a process that calls a [shortJob] once.
type jobCaller struct {
	name   string
	locker *redlock.Locker
}

func newShortJob(seed uint64) *shortJob { return newShortJobOn([]int{3, 3, 3, 5}[seed%4], seed) }

func newShortJobOn(nodes int, seed uint64) *shortJob {
	j := &shortJob{record: newRecord(seed), cluster: sim.NewCluster(nodes, seed), random: rand.New(rand.NewPCG(seed, 0))}
	j.title = fmt.Sprint(nodes, " nodes")
	j.cluster.SetSteady()
	for i := range nodes {
		j.cluster.Node(i).Scripts = func(node, client int, script *scripts.Script, keys, args []string, reply any) {
			if slices.Contains(keys, jobName) {
				j.mu.Lock()
				defer j.mu.Unlock()
				j.logScriptLocked(node, client, script, keys, args, reply)
			}
		}
	}
	return j
}

// distances are the round trips that a process can have to a node.
type distances struct{ nearest, farthest time.Duration }

var (
	oneHost      = distances{0, time.Millisecond}
	oneRegion    = distances{0, 8 * time.Millisecond}
	otherRegions = distances{30 * time.Millisecond, 70 * time.Millisecond}
)

// connect starts some processes, each at its own distance from each node.
func (j *shortJob) connect(processes int, d distances) (callers []jobCaller) {
	for range processes {
		for node := range j.cluster.Len() {
			j.cluster.Node(node).SetDistance(j.clients, between(j.random, d.nearest, d.farthest))
		}
		callers = append(callers, jobCaller{fmt.Sprint("client ", j.clients+1), mustConnect(j.cluster, j.clients)})
		j.clients++
	}
	return callers
}

// warmUp lets the processes connect, and measure their round trips.
func (j *shortJob) warmUp(callers []jobCaller) {
	for _, c := range slices.Repeat(callers, 2) {
		if err := c.locker.Do(context.Background(), "warm-up", noWork); err != nil {
			j.violated("%s cannot warm up: %v", c.name, err)
		}
		time.Sleep(inFlight)
	}
}

// troubleAndHeal may give a node a fault that is long over when the job is due.
func (j *shortJob) troubleAndHeal(n *sim.Node) {
	switch j.random.IntN(4) {
	case 0:
		j.log("node", "is down for a while")
		n.Stop()
		time.Sleep(10 * time.Second)
		n.Start((*sim.Store).Flush)
	case 1:
		j.log("node", "forgets its scripts")
		n.FlushScripts()
	}
	time.Sleep(pick(j.random, []time.Duration{time.Second, time.Minute}))
}

// callAll has each process call the job within the spread, and then exit. It returns how long the
// slowest call has taken.
func (j *shortJob) callAll(callers []jobCaller, spread time.Duration) time.Duration {
	took := make([]time.Duration, len(callers))
	var calls sync.WaitGroup
	for i, c := range callers {
		start := between(j.random, 0, spread+1)
		calls.Go(func() {
			defer func() { _ = c.locker.Close() }()
			time.Sleep(start)

			began := time.Now()
			if err := j.call(c); err != nil {
				j.violated("%s has got an error: %v", c.name, err)
			}
			took[i] = time.Since(began)
		})
	}
	calls.Wait()
	return slices.Max(took)
}

func (j *shortJob) call(c jobCaller) error {
	run := func(context.Context, *redlock.Lock) error {
		j.log(c.name, "runs the job")
		j.runs.Add(1)
		return nil
	}
	if !j.byMinHold {
		_, err := c.locker.DoOnce(context.Background(), jobName, shortJobWindow, run, redlock.WithMaxWait(shortJobWait))
		return err
	}

	err := c.locker.Do(context.Background(), jobName, run, redlock.WithMinHold(shortJobWindow), redlock.WithMaxWait(0))
	if errors.Is(err, redlock.ErrTaken) {
		return nil
	}
	return err
}

func (j *shortJob) end() *record {
	if runs := j.runs.Load(); runs != 1 {
		j.violated("the job has run %d times", runs)
	}
	time.Sleep(time.Minute) // for packets that are on their way
	return &j.record
}
