package lease_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

const (
	granted = iota
	refused
	failed
	kinds
)

// endings yields every way in which the votes that are out can be cast.
func endings(t lease.Tally, yield func(lease.Tally) bool) bool {
	if t.Outstanding() == 0 {
		return yield(t)
	}
	for kind := range kinds {
		next := t
		*[...]*int{granted: &next.Granted, refused: &next.Refused, failed: &next.Failed}[kind]++
		if !endings(next, yield) {
			return false
		}
	}
	return true
}

// always reports whether something holds however the voting ends.
func always(t lease.Tally, holds func(lease.Tally) bool) bool { return endings(t, holds) }

func won(t lease.Tally) bool         { return t.Granted >= t.Quorum() }
func denied(t lease.Tally) bool      { return t.Refused > t.Nodes-t.Quorum() }
func unavailable(t lease.Tally) bool { return t.Failed > t.Nodes-t.Quorum() }
func not(holds func(lease.Tally) bool) func(lease.Tally) bool {
	return func(t lease.Tally) bool { return !holds(t) }
}

// The clever code is compared with the dumb one: all endings are tried.
func TestATallyKnowsWhatEveryEndingHasInCommon(t *testing.T) {
	for n := 1; n <= 7; n++ {
		for g := range n + 1 {
			for r := range n - g + 1 {
				for f := range n - g - r + 1 {
					tally := lease.Tally{Nodes: n, Granted: g, Refused: r, Failed: f}
					require.Equal(t, always(tally, not(won)), tally.CannotWin(), "%+v", tally)
					require.Equal(t, always(tally, denied), tally.Denied(), "%+v", tally)
					require.Equal(t, always(tally, unavailable), tally.Unavailable(), "%+v", tally)
					require.Equal(t, f > 0 && !always(tally, not(unavailable)), tally.MayBeUnavailable(), "%+v", tally)
					known := slices.ContainsFunc([]func(lease.Tally) bool{won, denied, unavailable}, func(why func(lease.Tally) bool) bool {
						return always(tally, why)
					})
					require.Equal(t, known || tally.Outstanding() == 0, tally.Certain(), "%+v", tally)
				}
			}
		}
	}
}

func TestAnyTwoQuorumsShareANode(t *testing.T) {
	for n := 1; n < 100; n++ {
		require.Greater(t, 2*lease.Quorum(n), n)
		require.LessOrEqual(t, lease.Quorum(n), n)
	}
}

func TestTheWorseTallyWinsOnlyIfBothDoAndFailsIfEitherDoes(t *testing.T) {
	var all []lease.Tally
	for _, nodes := range []int{1, 3, 5} {
		for granted := range nodes + 1 {
			for refused := range nodes - granted + 1 {
				for failed := range nodes - granted - refused + 1 {
					all = append(all, lease.Tally{Nodes: nodes, Granted: granted, Refused: refused, Failed: failed})
				}
			}
		}
	}
	wins := func(t lease.Tally) bool { return t.Granted >= t.Quorum() }
	for _, a := range all {
		for _, b := range all {
			worse := a
			if b.Worse(a) {
				worse = b
			}
			if wins(worse) != (wins(a) && wins(b)) || worse.CannotWin() != (a.CannotWin() || b.CannotWin()) ||
				worse.Unavailable() != (a.Unavailable() || b.Unavailable()) {
				t.Fatalf("%+v speaks for %+v and %+v", worse, a, b)
			}
		}
	}
}
