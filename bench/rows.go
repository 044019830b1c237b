package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/redquorum/go-redlock/redlock"
)

// A tally is what a subject did in one round.
type tally struct {
	ops, failures int
	elapsed       time.Duration
	failure       error // one of them
}

// work is an opened subject.
type work struct {
	run   func(ctx context.Context, d time.Duration) (tally, error)
	close func() error
}

// A subject is one column of a row.
type subject struct {
	name string
	open func() (work, error)
}

// A row compares subjects. They are opened and warmed up before anything is measured, and then take turns.
type row struct {
	key, title string
	topic      topic
	subjects   []subject
	rounds     int
	round      time.Duration // of one subject; one op at the least
	cold       bool          // no warm-up
	before     func() error  // after the warm-up
	after      func() error
	note       string
	usage      bool // the report also shows what an op costs the client
}

// A result is what a row showed for one subject.
type result struct {
	subject  string
	perOp    []time.Duration // by round
	ops      int
	failures int
	failure  error
	used     usage // in all rounds, by everything in the process
}

func (r *result) median() time.Duration { return median(r.perOp) }

// over returns the median of the ratios r / base in each round. As rounds of all subjects alternate, that is more
// stable than the ratio of medians when the machine is busy with other things, too.
func (r *result) over(base *result) float64 {
	ratios := make([]float64, 0, len(r.perOp))
	for i := range min(len(r.perOp), len(base.perOp)) {
		ratios = append(ratios, float64(r.perOp[i])/float64(base.perOp[i]))
	}
	return median(ratios)
}

func median[T int64 | float64 | time.Duration](values []T) T {
	return quantile(values, 0.5)
}

func quantile[T int64 | float64 | time.Duration](values []T, q float64) T {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(len(sorted)-1, int(math.Floor(q*float64(len(sorted)))))]
}

// inParallel calls op from goroutines, each with its number, until the time is over.
func inParallel(goroutines int, d time.Duration, op func(g int) error) tally {
	var (
		wg            sync.WaitGroup
		ops, failures atomic.Int64
		failure       atomic.Pointer[error]
	)
	start := time.Now()
	for g := range goroutines {
		wg.Go(func() {
			for first := true; first || time.Since(start) < d; first = false {
				if err := op(g); err != nil {
					failures.Add(1)
					failure.Store(&err)
					continue
				}
				ops.Add(1)
			}
		})
	}
	wg.Wait()
	t := tally{ops: int(ops.Load()), failures: int(failures.Load()), elapsed: time.Since(start)}
	if err := failure.Load(); err != nil {
		t.failure = *err
	}
	return t
}

// measure runs a row.
func measure(ctx context.Context, r *row, progress func(string, ...any)) (results []*result, err error) {
	var works []work
	defer func() {
		for _, w := range works {
			err = errors.Join(err, w.close())
		}
	}()
	for _, s := range r.subjects {
		w, err := s.open()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		works = append(works, w)
		results = append(results, &result{subject: s.name})
		if !r.cold {
			if _, err := w.run(ctx, r.round/2); err != nil {
				return nil, fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	if r.before != nil {
		if err := r.before(); err != nil {
			return nil, err
		}
	}
	if r.after != nil {
		defer func() { err = errors.Join(err, r.after()) }()
	}
	defer debug.SetGCPercent(collectAsInASmallProgram())
	for i := range r.rounds {
		for j := range works {
			// Each round begins with another subject, lest one always follows the same other.
			at := (i + j) % len(works)
			res := results[at]
			runtime.GC()
			before := readUsage()
			t, err := works[at].run(ctx, r.round)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", res.subject, err)
			}
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			res.used.addSince(before)
			res.ops += t.ops
			res.failures += t.failures
			if t.failure != nil {
				res.failure = t.failure
			}
			res.perOp = append(res.perOp, t.elapsed/time.Duration(max(1, t.ops)))
		}
	}
	for _, res := range results {
		progress("    %-28s %10s  %10s CPU  %4.0f allocs  %7d ops  %d failed %s", res.subject, show(res.median()),
			show(res.cpuPerOp()), res.allocsPerOp(), res.ops, res.failures, oneLine(res.failure))
	}
	return results, nil
}

// smallHeap is how much a Go program with little live memory allocates between two garbage collections.
const smallHeap = 4 << 20

// collectAsInASmallProgram makes garbage collections as frequent as they are in such a program, and
// returns the former GOGC. The buffers of all subjects would make them rarer, which favours us: we
// allocate twice as many bytes as most peers.
func collectAsInASmallProgram() (before int) {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return debug.SetGCPercent(int(max(1, 100*smallHeap/max(m.HeapAlloc, smallHeap)))) //nolint:gosec // It is 100 at most.
}

// pairs opens a library and lets goroutines make pairs.
func pairs(name string, goroutines int, open func() (locks, error)) subject {
	return of(name, goroutines, open, func(ctx context.Context, l locks, _ int) error {
		return pair(ctx, l, freshName())
	})
}

func of(name string, goroutines int, open func() (locks, error), op func(ctx context.Context, l locks, g int) error) subject {
	return subject{name, func() (work, error) {
		l, err := open()
		if err != nil {
			return work{}, err
		}
		return work{
			run: func(ctx context.Context, d time.Duration) (tally, error) {
				return inParallel(goroutines, d, func(g int) error { return op(ctx, l, g) }), nil
			},
			close: l.close,
		}, nil
	}}
}

// firstPairs opens a library anew for each pair.
func firstPairs(name string, open func() (locks, error)) subject {
	return subject{name, func() (work, error) {
		return work{
			run: func(ctx context.Context, _ time.Duration) (t tally, _ error) {
				l, err := open()
				if err != nil {
					return t, err
				}
				start := time.Now()
				err = pair(ctx, l, freshName())
				t.elapsed = time.Since(start)
				if err != nil {
					t.failures, t.failure = 1, err
				} else {
					t.ops = 1
				}
				return t, l.close()
			},
			close: func() error { return nil },
		}, nil
	}}
}

// renewals takes a lock per goroutine once, and renews it.
func renewals(name string, open func() (locks, error)) subject {
	return subject{name, func() (work, error) {
		l, err := open()
		if err != nil {
			return work{}, err
		}
		return work{
			run: func(ctx context.Context, d time.Duration) (tally, error) {
				k, err := l.try(ctx, freshName())
				if err != nil {
					return tally{}, err
				}
				t := inParallel(1, d, func(int) error { return k.renew(ctx) })
				return t, k.release(ctx)
			},
			close: l.close,
		}, nil
	}}
}

func floorLoop(goroutines int, addrs []string, guarded bool) subject {
	return subject{nameFloor, func() (work, error) {
		f, err := openFloor(addrs, goroutines, guarded)
		if err != nil {
			return work{}, err
		}
		return work{func(_ context.Context, d time.Duration) (tally, error) { return f.loop(goroutines, d) }, f.close}, nil
	}}
}

func openedOurs(addrs []string, opts ...redlock.Option) func() (locks, error) {
	return func() (locks, error) { return openOurs(addrs, opts...) }
}

// guardSubjects make pairs on the first of the nodes, with and without the default guard.
func guardSubjects(goroutines int, addrs []string) []subject {
	first := addrs[:1]
	return []subject{pairs(nameOurs, goroutines, openedOurs(first)), pairs(nameUnguarded, goroutines, openedOurs(first, redlock.WithoutGuard()))}
}

func openedRedigo(addrs []string, options ...redsync.Option) func() (locks, error) {
	return func() (locks, error) { return openRedigo(addrs, options...), nil }
}

// peersOn returns the peers that can lock on these nodes. Fail-fast changes nothing on one node.
func peersOn(addrs []string, goroutines int) []peer {
	if len(addrs) == 1 {
		return []peer{
			{nameByHand, openedByHand(addrs[0])},
			{nameRueidis, openedRedsyncRueidis(addrs)},
			{nameRueidislock, openedRueidislock(addrs[0])},
			{nameRedsync, openedRedigo(addrs)},
			{nameBSM, openedBSM(addrs[0], goroutines)},
		}
	}
	return []peer{
		{nameRueidisFailFast, openedRedsyncRueidis(addrs, redsync.WithFailFast(true))},
		{nameRueidis, openedRedsyncRueidis(addrs)},
		{nameFailFast, openedRedigo(addrs, redsync.WithFailFast(true))},
		{nameRedsync, openedRedigo(addrs)},
	}
}

// subjectsAt are all who can make pairs on these nodes, by so many goroutines.
func subjectsAt(goroutines int, addrs []string) []subject {
	all := []subject{pairs(nameOurs, goroutines, openedOurs(addrs)), floorLoop(goroutines, addrs, true)}
	for _, p := range peersOn(addrs, goroutines) {
		all = append(all, pairs(p.name, goroutines, p.open))
	}
	return all
}

// renewersAt are all who can renew a lock on these nodes when they are told to.
func renewersAt(addrs []string) []subject {
	all := []subject{renewals(nameOurs, openedOurs(addrs))}
	for _, p := range peersOn(addrs, 1) {
		if p.name != nameRueidislock {
			all = append(all, renewals(p.name, p.open))
		}
	}
	return all
}

func oneByOne(ctx context.Context, l locks, _ int) error {
	var got []held
	var errs []error
	for _, name := range freshNames(10) {
		k, err := l.try(ctx, name)
		if err != nil {
			errs = append(errs, err)
			break
		}
		got = append(got, k)
	}
	for _, k := range got {
		errs = append(errs, k.release(ctx))
	}
	return errors.Join(errs...)
}

func allAtOnce(ctx context.Context, l locks, _ int) error {
	k, err := l.(*ours).locker.TryAcquireAll(ctx, freshNames(10))
	if err != nil {
		return err
	}
	return k.Release(ctx)
}

// nodes are what the rows run on.
type nodes struct {
	healthy []string // five
	sick    *cluster // five that may be hung
	// sharded are the masters of Redis Clusters, by their number.
	sharded map[int][]string
	// distant are the healthy ones behind proxies, so far away.
	distant map[time.Duration][]string
}

// placeholders are nodes without servers, which suffice to list the rows.
func placeholders() *nodes {
	five := make([]string, 5)
	n := &nodes{healthy: five, sick: &cluster{addrs: five}, sharded: map[int][]string{}, distant: map[time.Duration][]string{}}
	for _, shards := range shardCounts {
		n.sharded[shards] = make([]string, shards)
	}
	for _, delay := range distances {
		n.distant[delay] = five
	}
	return n
}

// distances are how far away nodes are in rows where round trips count, and not the CPU of this machine.
var distances = []time.Duration{time.Millisecond, 5 * time.Millisecond}

// A full run uses rounds of these lengths. The rows on one node have the most subjects and the
// fastest pairs, so their rounds are shorter.
const (
	usualRound   = 200 * time.Millisecond
	oneNodeRound = 120 * time.Millisecond
)

// pairRows are the rows that compare pairs, in the order of the table.
func pairRows(n *nodes, quick bool) []*row {
	five := n.healthy
	rounds, short, shorter := 9, usualRound, oneNodeRound
	if quick {
		rounds, short, shorter = 3, 40*time.Millisecond, 20*time.Millisecond
	}
	var rows []*row
	add := func(r *row) *row {
		if r.rounds == 0 {
			r.rounds = rounds
		}
		if r.round == 0 {
			r.round = short
		}
		rows = append(rows, r)
		return r
	}
	for _, r := range append(doRows(five, shorter), interfaceRows(five[0], shorter)...) {
		add(r)
	}
	for _, g := range []int{1, 64} {
		add(&row{
			topic: topicOneNode, key: fmt.Sprintf("one-%d", g), title: fmt.Sprintf("%d goroutine%s", g, plural(g)),
			subjects: subjectsAt(g, five[:1]), rounds: min(rounds, 7), round: shorter, usage: g > 1,
		})
		add(&row{topic: topicQuorum, key: fmt.Sprintf("three-%d", g), title: fmt.Sprintf("3 nodes, %d goroutine%s", g, plural(g)), subjects: subjectsAt(g, five[:3])})
		add(&row{topic: topicQuorum, key: fmt.Sprintf("pair-%d", g), title: fmt.Sprintf("5 nodes, %d goroutine%s", g, plural(g)), subjects: subjectsAt(g, five)})
	}
	for hung := 1; hung <= 2; hung++ {
		steady := add(&row{topic: topicHung, key: fmt.Sprintf("hung-%d", hung), title: fmt.Sprintf("%d of 5 nodes hung", hung), rounds: min(rounds, 5)})
		busy := add(&row{
			topic: topicHung, key: fmt.Sprintf("hung-%d-64", hung), title: fmt.Sprintf("%d of 5 nodes hung, 64 goroutines", hung), rounds: min(rounds, 5),
		})
		first := add(&row{
			topic: topicHung, key: fmt.Sprintf("hung-%d-first", hung), title: fmt.Sprintf("%d of 5 nodes hung, the very first pair", hung),
			rounds: 2*rounds - 1, cold: true, note: "connecting included", // each round is a single pair
		})
		sick := n.sick.addrs
		for _, r := range []*row{steady, busy, first} {
			r.before = func() error { return n.sick.hang(hung) }
			r.after = n.sick.wake
		}
		steady.subjects = []subject{
			pairs(nameOurs, 1, openedOurs(sick)),
			pairs(nameHealthy, 1, openedOurs(five)),
			pairs(nameRueidisFailFast, 1, openedRedsyncRueidis(sick, redsync.WithFailFast(true))),
			pairs(nameFailFast, 1, openedRedigo(sick, redsync.WithFailFast(true))),
			pairs(nameRedsync, 1, openedRedigo(sick)),
		}
		busy.subjects = []subject{
			pairs(nameOurs, 64, openedOurs(sick)),
			pairs(nameHealthy, 64, openedOurs(five)),
			pairs(nameRueidisFailFast, 64, openedRedsyncRueidis(sick, redsync.WithFailFast(true))),
		}
		first.subjects = []subject{
			firstPairs(nameOurs, openedOurs(sick)),
			firstPairs(nameHealthy, openedOurs(five)),
			firstPairs(nameFailFast, openedRedigo(sick, redsync.WithFailFast(true))),
			firstPairs(nameRedsync, openedRedigo(sick)),
		}
	}
	for _, delay := range distances {
		addrs := n.distant[delay]
		add(&row{topic: topicQuorum, key: "away-" + delay.String(), title: fmt.Sprintf("5 nodes %v away", delay), rounds: min(rounds, 5), subjects: subjectsAt(1, addrs)})
	}
	near := slices.Min(distances)
	add(&row{
		topic: topicOneNode, key: "away-single", title: fmt.Sprintf("1 goroutine, %v away", near),
		rounds: min(rounds, 5), round: shorter, subjects: subjectsAt(1, n.distant[near][:1]),
	})
	add(&row{topic: topicQuorum, key: "renew", title: "5 nodes, one renewal", rounds: min(rounds, 7), subjects: renewersAt(five)})
	add(&row{topic: topicOneNode, key: "renew-single", title: "one renewal", rounds: min(rounds, 7), round: shorter, subjects: renewersAt(five[:1])})
	for _, g := range []int{1, 64} {
		add(&row{topic: topicOptions, key: fmt.Sprintf("fencing-%d", g), title: fmt.Sprintf("%d goroutine%s", g, plural(g)), rounds: min(rounds, 7), subjects: []subject{
			pairs(nameOurs, g, openedOurs(five)),
			pairs(nameFencing, g, openedOurs(five, redlock.WithFencing(true))),
		}})
	}
	add(&row{topic: topicOptions, key: "guard-64", title: "1 node, 64 goroutines", subjects: guardSubjects(64, five)})
	far := slices.Max(distances)
	add(&row{
		topic: topicOptions, key: "guard-away", title: fmt.Sprintf("1 node %v away", far), subjects: guardSubjects(1, n.distant[far]),
		note: "a third round trip for the guard would make it 0.67×",
	})
	add(&row{topic: topicOptions, key: "shared", title: "1 goroutine", subjects: []subject{
		pairs(nameOurs, 1, openedOurs(five)), readerPairs(10, five), readerPairs(1000, five),
	}})
	add(&row{
		topic: topicOptions, key: "shared-away", title: fmt.Sprintf("5 nodes %v away", far), rounds: min(rounds, 5),
		subjects: []subject{pairs(nameOurs, 1, openedOurs(n.distant[far])), readerPairs(10, n.distant[far])},
	})
	add(&row{topic: topicCluster, key: keyClusterPairs, title: "3 shards, 64 goroutines", rounds: min(rounds, 7), subjects: []subject{
		pairs(nameOurs, 64, openedOursSharded(n.sharded[3])),
		pairs(nameByHand, 64, openedByHand(n.sharded[3][0])),
		pairs(nameRueidis, 64, openedRedsyncRueidis(n.sharded[3][:1])),
		pairs(nameRueidislock, 64, openedRueidislock(n.sharded[3][0])),
		pairs(nameGoRedis, 64, openedGoRedisSharded(n.sharded[3], 64)),
	}})
	add(&row{topic: topicOptions, key: "ten", title: "10 names at once, 1 goroutine", rounds: min(rounds, 5), subjects: []subject{
		of(nameOursTenAll, 1, openedOurs(five), allAtOnce),
		of(nameOneByOne, 1, openedOurs(five), oneByOne),
		of(nameTheirTen, 1, openedRedsyncRueidis(five, redsync.WithFailFast(true)), oneByOne),
	}})
	return rows
}

func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}
