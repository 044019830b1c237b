package redlock

import (
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
)

// ballot is what one node contributes to a request; see [NodeError].
type ballot struct {
	vote Vote
	took time.Duration
	err  error
}

// ballots has a ballot for each node, in a third of the memory that an array of them would take.
type ballots struct {
	vote [lease.MaxNodes]Vote
	took [lease.MaxNodes]time.Duration
	errs *[lease.MaxNodes]error // nil until there is one
}

func (all *ballots) set(node int, b ballot) {
	all.vote[node], all.took[node] = b.vote, b.took
	if all.errs == nil && b.err != nil {
		all.errs = new([lease.MaxNodes]error)
	}
	if all.errs != nil {
		all.errs[node] = b.err
	}
}

func (all *ballots) get(node int) ballot {
	b := ballot{vote: all.vote[node], took: all.took[node]}
	if all.errs != nil {
		b.err = all.errs[node]
	}
	return b
}
