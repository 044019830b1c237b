package redsync

import (
	"slices"

	"github.com/redquorum/go-redlock/internal/compat"
	"github.com/redquorum/go-redlock/redlock"
)

// lists says which nodes make a quorum. The number of a node is its position in [redlock.Locker.Nodes]:
// first come the pools, and then the nodes that only the list of [redlock.WithPrevious] has.
type lists struct {
	own   []int    // the numbers of the pools
	all   [][]int  // own, and the previous list if there is one
	names []string // of the nodes, by number
}

func listsOf(locker *redlock.Locker) lists {
	all := compat.Lists(locker)
	l := lists{own: all[0], all: all}
	for _, n := range locker.Nodes() {
		l.names = append(l.names, n.Addr)
	}
	return l
}

// moving reports whether there are two lists.
func (l lists) moving() bool { return len(l.all) > 1 }

// majorities returns of how many lists the nodes are a majority.
func (l lists) majorities(nodes []int) (count int) {
	for _, list := range l.all {
		members := 0
		for _, n := range nodes {
			if slices.Contains(list, n) {
				members++
			}
		}
		if members > len(list)/2 {
			count++
		}
	}
	return count
}

// quorum reports whether the nodes are a majority of each list.
func (l lists) quorum(nodes []int) bool { return l.majorities(nodes) == len(l.all) }

// voters returns the numbers of the nodes that an error describes. During a move these may be the
// nodes of either list, and only their names tell which.
func (l lists) voters(failed *redlock.QuorumError) []int {
	if !l.moving() || len(failed.Nodes) == 0 {
		return l.own
	}
	numbers := make([]int, len(failed.Nodes))
	for i, n := range failed.Nodes {
		numbers[i] = slices.Index(l.names, n.Addr)
	}
	return numbers
}
