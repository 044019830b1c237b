package queue

import (
	"time"

	"github.com/redquorum/go-redlock/internal/decide/waiting"
)

// This file has what a process remembers between its calls for the rule stray of package waiting.

// A stray says which node may have a key of no holder.
type stray struct {
	node  int
	until time.Duration
}

// HeldWithout notes that we have held a lock although the queue's node lacked our key.
func (q *Client) HeldWithout(key string, node int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	remember(q.strays, key, stray{node, q.now() + waiting.StrayFor})
}

// HeldWith notes that the queue's node had our key, which ends the suspicion of a stray there.
func (q *Client) HeldWith(key string, node int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.strays[key].node == node {
		delete(q.strays, key)
	}
}

func (q *Client) mayHaveStray(key string, node int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	s, known := q.strays[key]
	return known && s.node == node && q.now() < s.until
}

// noteWaitEnded notes whether a wait for a key has made an attempt, or has only asked the queue's node.
func (q *Client) noteWaitEnded(key string, tried bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if tried || len(q.set.Nodes) == 1 { // The key of a single node is no stray.
		delete(q.untriedSince, key)
	} else if _, known := q.untriedSince[key]; !known {
		remember(q.untriedSince, key, q.now())
	}
}

func (q *Client) attemptIsOverdue(key string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	since, known := q.untriedSince[key]
	return known && q.now()-since >= waiting.MaxYield
}
