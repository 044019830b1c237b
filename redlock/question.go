package redlock

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
)

// A question is a call that belongs to no lease.
type question struct {
	to   node.Route
	call pool.Call
}

// ask sends the questions. The function that it returns waits for their results, which the node timeout
// bounds. Those that are missing when ctx ends or the Locker is closed have an error.
func (l *Locker) ask(questions []question) func(ctx context.Context) []pool.Result {
	replies := make([]chan pool.Result, len(questions))
	for i, q := range questions {
		replies[i] = make(chan pool.Result, 1)
		q.call.Began = l.now()
		q.call.To = pool.ReceiverFunc(func(_ int, r pool.Result) { replies[i] <- r })
		q.to.Start(q.call)
	}

	return func(ctx context.Context) []pool.Result {
		results := make([]pool.Result, len(replies))
		for i, reply := range replies {
			select {
			case results[i] = <-reply:
			case <-ctx.Done():
				results[i].Err = ctx.Err()
			case <-l.ops.Closing.Done():
				results[i].Err = ErrClosed
			}
		}
		return results
	}
}

// pauseQuestion asks a guarded node whether it would pause a key, if the guard had to cover so long a promise.
func (l *Locker) pauseQuestion(node int, key string, covered time.Duration) question {
	return question{l.nodes[node].Route(key), pool.Call{Script: scripts.AskPause(key), Node: node, Covered: covered}}
}

// readPause reads the result of a [Locker.pauseQuestion].
func readPause(r pool.Result) (pauses bool, err error) {
	switch {
	case errors.Is(r.Err, pool.ErrRestarted):
		return true, nil
	case r.Err != nil:
		return false, r.Err
	}
	return readResumed(r.Reply, 1).Result != lease.Missing, nil
}

// readKey reads the result of a [scripts.Peek], or of a call with the same reply.
func readKey(r pool.Result) (scripts.Inspected, error) {
	found, err := scripts.ParseInspect(r.Reply)
	return found, cmp.Or(r.Err, err, found.Err)
}
