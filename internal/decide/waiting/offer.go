package waiting

import (
	"slices"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
)

// This file has the rule offer.

// Reach says how far an offer goes while it finds no waiter.
type Reach int

// The reaches.
const (
	OneNode   Reach = iota // It ends at the first node that replies.
	AQuorum                // It ends once a quorum has replied, since every waiter queues at one of these.
	EveryNode              // It begins at a random node, and ends after the last.
)

// Demand says what the process that offers a permit knows of other waiters.
type Demand int

// The demands.
const (
	Unlikely Demand = iota // The permit was free, and was held for less than a claim.
	Possible               // It was held for long enough that waiters may have come, and sleep soundly by now.
	Known                  // The process has met other waiters, or has queued itself.
)

// ReachOf returns the reach of the offer of a permit that its holder has released, or does not need.
func ReachOf(lists lease.Lists, demand Demand, random Random) Reach {
	switch {
	case lists.Moving(): // A waiter that has only one of the lists is missing at the other nodes.
		return EveryNode
	case demand == Unlikely:
		return OneNode
	case demand == Known && random(everyNodeOneIn) == 0:
		// Others may keep the first node's queue filled, and a waiter that is cut off from it must not starve.
		return EveryNode
	}
	return AQuorum
}

// Offer is the way of free permits from node to node, until one has a waiter.
type Offer struct {
	lists lease.Lists
	reach Reach
	rest  []int     // the nodes that have not been asked, in order
	empty lease.Set // the nodes that have no waiter
}

// NewOffer returns an offer at some nodes, of which there is at least one. All clients should agree on
// their order, because only the node that has offered a permit knows of its claim.
func NewOffer(lists lease.Lists, order []int, reach Reach, random Random) *Offer {
	if reach == EveryNode {
		first := random(time.Duration(len(order)))
		order = slices.Concat(order[first:], order[:first])
	}
	return &Offer{lists: lists, reach: reach, rest: order}
}

// Next returns the node to ask. Call it only at first, and while [Offer.GoesOn].
func (o *Offer) Next() int {
	node := o.rest[0]
	o.rest = o.rest[1:]
	return node
}

// Empty notes that a node has no waiter.
func (o *Offer) Empty(node int) { o.empty |= 1 << node }

// GoesOn reports whether another node is to be asked, if the latest one has found no waiter, has
// failed or is late.
func (o *Offer) GoesOn() bool {
	switch {
	case len(o.rest) == 0:
		return false
	case o.reach == OneNode:
		return o.empty == 0
	case o.reach == AQuorum:
		return !o.lists.Quorum(o.empty)
	}
	return true
}
