package redlock

import (
	"context"
	"time"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// sighting is what the nodes show of one key.
type sighting struct {
	onQuorum scripts.Inspected // the value that a quorum has; it is not Held if there is none
	freeAt   time.Duration     // when the look began, if a quorum has replied and no reply had the key; or 0
}

// look reads a key on all nodes. It tells what an attempt cannot: whether the refusals come from one
// holder, and whether a node has the key that a guard keeps from voting.
func (l *Locker) look(ctx context.Context, key string) (seen sighting) {
	began, quorum := l.now(), lease.Quorum(len(l.nodes))
	replies := make(chan pool.Result, len(l.nodes))
	deliver := pool.ReceiverFunc(func(_ int, r pool.Result) { replies <- r })
	patience := time.Duration(0) // for the other nodes, once a quorum has replied
	for node, n := range l.nodes {
		n.Route(key).Start(pool.Call{Script: scripts.Peek(key), To: deliver, Node: node, Began: began})
		patience = max(patience, l.queues.claimWindow(node, key)+hiccup)
	}

	var overdue <-chan time.Time
	replied, holders := 0, map[string]int{}
	for pending := len(l.nodes); pending > 0; pending-- {
		select {
		case r := <-replies:
			found, err := scripts.ParseInspect(r.Reply)
			if r.Err != nil || err != nil || found.Err != nil {
				continue
			}
			if found.Held {
				if holders[found.Value]++; holders[found.Value] == quorum {
					return sighting{onQuorum: found}
				}
			}
			if replied++; replied == quorum {
				overdue = time.After(patience)
			}
		case <-overdue:
			pending = 0
		case <-ctx.Done():
			return seen
		case <-l.ops.Closing.Done():
			return seen
		}
	}
	if replied >= quorum && len(holders) == 0 {
		seen.freeAt = max(began, 1)
	}
	return seen
}
