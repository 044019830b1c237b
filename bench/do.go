package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

const aboutDo = `This table shows how long it takes to lock and release a free name. The column "go-redlock" calls ` + "`Do`" + ` with an empty function,
and "go-redlock, pair" calls ` + "`TryAcquire`" + ` and then ` + "`Release`" + `.

The other libraries do less work than go-redlock. None of them prevents a second holder after a server has forgotten a lock.
go-redlock also renews its locks and cancels the work when a lock is lost. Of the other libraries, only rueidislock does that.

` + aboutFloor + `

The first column is the time of ` + "`Do`" + ` as a multiple of the time of the fastest peer, so a value above 1 means that go-redlock is
slower. The other columns are times in µs.

If you divide the times in the table yourself, the result can differ from the first column. That is because the benchmark compares
the libraries in many short rounds, calculates a ratio for each round, and reports the median.

Each figure is the median of %d runs, with the lowest and highest result in brackets. The runs of a row are about a minute apart, and
each run uses new clients.`

// repeats is how often each row of Do and of the other interfaces is measured. The README quotes these rows, and a single run can be a tenth off.
const repeats = 5

// doRows compare Do with the peers, in the setups that the README shows.
func doRows(five []string, round time.Duration) []*row {
	var rows []*row
	for _, setup := range []struct {
		key, title string
		addrs      []string
		guarded    bool
	}{
		{"do-three", "3 nodes", five[:3], true},
		{"do-one", "1 node", five[:1], true},
		{"do-unguarded", "1 node, WithoutGuard", five[:1], false},
	} {
		for _, g := range []int{1, 8, 64} {
			rows = append(rows, &row{
				topic: topicDo, key: fmt.Sprintf("%s-%d", setup.key, g), title: fmt.Sprintf("%s, %d goroutine%s", setup.title, g, plural(g)),
				subjects: doSubjects(g, setup.addrs, setup.guarded), round: round,
			})
		}
	}
	return rows
}

// doSubjects compare Do with pairs: its own, the floor's and the peers'.
func doSubjects(goroutines int, addrs []string, guarded bool) []subject {
	open := openedOurs(addrs)
	if !guarded {
		open = openedOurs(addrs, redlock.WithoutGuard())
	}

	do := func(ctx context.Context, l locks, _ int) error {
		return l.(*ours).locker.Do(ctx, freshName(), noWork)
	}
	all := []subject{of(nameOurs, goroutines, open, do), pairs(nameOurPair, goroutines, open), floorLoop(goroutines, addrs, guarded)}
	for _, p := range peersOn(addrs, goroutines) {
		if p.name != nameByHand && p.name != nameRedsync && p.name != nameFailFast { // These are no library, or never the fastest.
			all = append(all, pairs(p.name, goroutines, p.open))
		}
	}
	return all
}

// withRepeats returns all runs of the rows that are repeated, and then the other rows.
//
// The runs take turns, so that a slow spell of the machine spoils only one run of each row. They come
// first, because the rows with hung nodes pile up thousands of goroutines. Go never frees their
// descriptors, so each later garbage collection takes longer.
func withRepeats(rows []*row) []*row {
	var do, others []*row
	for _, r := range rows {
		if r.topic.isRepeated() {
			do = append(do, r)
		} else {
			others = append(others, r)
		}
	}
	return append(slices.Repeat(do, repeats), others...)
}

// runs are the outcomes of one row.
type runs []*outcome

// each returns a figure of every run.
func (r runs) each(figure func(*outcome) float64) []float64 {
	var figures []float64
	for _, o := range r {
		figures = append(figures, figure(o))
	}
	return figures
}

// pooled returns an outcome that has the rounds of all runs.
func (r runs) pooled() *outcome {
	all := &outcome{row: r[0].row}
	for i, first := range r[0].results {
		sum := &result{subject: first.subject}
		for _, o := range r {
			sum.perOp = append(sum.perOp, o.results[i].perOp...)
			sum.ops += o.results[i].ops
			sum.failures += o.results[i].failures
		}
		all.results = append(all.results, sum)
	}
	return all
}

func (r runs) addTo(t *table) {
	all := r.pooled()
	fastest := slices.Index(all.results, all.fastestPeer())
	if fastest >= 0 {
		ratios := r.each(func(o *outcome) float64 { return o.base().over(o.results[fastest]) })
		t.set(all.row.title, "× the fastest peer", "%s", withRange(ratios, 2))
	}
	for i, res := range all.results {
		micros := r.each(func(o *outcome) float64 { return float64(o.results[i].median()) / float64(time.Microsecond) })
		switch {
		case all.row.topic == topicDo || i == 0:
			t.set(all.row.title, res.subject, "%s%s", boldIf(i == fastest, withRange(micros, 1)), res.failed())
		case i == fastest: // These rows have few peers in common, so a column for each would be mostly empty.
			t.set(all.row.title, "the fastest peer", "%s: %s%s", res.subject, withRange(micros, 1), res.failed())
		}
	}
}

// withRange formats the median of the figures, and then the least and the greatest.
func withRange(figures []float64, decimals int) string {
	return fmt.Sprintf("%.*f (%.*f–%.*f)", decimals, median(figures), decimals, slices.Min(figures), decimals, slices.Max(figures))
}

// repeatedRuns returns the runs of each row that is repeated.
func repeatedRuns(outcomes []*outcome) (all []runs) {
	for _, o := range outcomes {
		if i := slices.IndexFunc(all, func(r runs) bool { return r[0].row == o.row }); i >= 0 {
			all[i] = append(all[i], o)
		} else if o.row.topic.isRepeated() {
			all = append(all, runs{o})
		}
	}
	return all
}
