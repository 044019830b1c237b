package queue

import (
	"github.com/redquorum/go-redlock/internal/decide/waiting"
	"github.com/redquorum/go-redlock/internal/scripts"
)

// This file carries out the rule older: it keeps a [waiting.Older] for each key from one wait to the next.

func (q *Client) noteOlder(key string, node int, rivals []scripts.Rival) {
	q.mu.Lock()
	defer q.mu.Unlock()
	older := q.older[key]
	if older.Note(node, rivals, q.now()) {
		remember(q.older, key, older)
	}
}

func (q *Client) recallOlder(key string) waiting.Older {
	q.mu.Lock()
	defer q.mu.Unlock()
	older := q.older[key]

	// One join still profits from a sighting, however long the hold in between has been.
	if older.IsStale(q.now()) {
		delete(q.older, key)
	}
	return older
}
