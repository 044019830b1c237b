package lease_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

// Two attempts have one node each, and both wait for the third, which has the key of a lower rival that
// has died. If both gave up in the same round, nobody would get the lock.
func TestAnOutrankedAttemptConcedesWhileItsRivalHasRoundsLeft(t *testing.T) {
	rounds := func(other lease.Rank) (n int) {
		first := lease.Tie{
			Lists: lease.Lists{Current: lease.First(3)}, Granted: 1 << 0, Prompt: lease.First(3),
			Rivals: []lease.Rival{{Node: 1, ID: "other", Rank: other}, {Node: 2, ID: "dead", Rank: lease.Lower}},
		}
		for tie := first; tie.Hopeful() && !tie.Exhausted(); n++ {
			last := tie
			tie = first
			tie.Follow(last)
		}
		return n
	}
	assert.Positive(t, rounds(lease.Higher), "it gives the lower rival a chance to concede")
	assert.Less(t, rounds(lease.Higher)+1, rounds(lease.Lower))
}

// A holder will not concede, even if its token happens to rank below the attempt's.
func TestAnAttemptConcedesToALowerTokenThatHasAQuorum(t *testing.T) {
	hopeful := func(second string) bool {
		tie := lease.Tie{
			Lists: lease.Lists{Current: lease.First(3)}, Granted: 1 << 0, Prompt: lease.First(3),
			Rivals: []lease.Rival{{Node: 1, ID: "first", Rank: lease.Lower}, {Node: 2, ID: second, Rank: lease.Lower}},
		}
		return tie.Hopeful()
	}
	assert.True(t, hopeful("second"), "two rivals with one node each")
	assert.False(t, hopeful("first"), "one holder with two nodes")
}
