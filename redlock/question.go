package redlock

import (
	"cmp"
	"context"
	"errors"
	"iter"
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

// ask sends the questions. It returns their indexes and results as they come, which the node timeout
// bounds. The rest is left out when ctx ends or the Locker is closed.
func (l *Locker) ask(ctx context.Context, questions ...question) iter.Seq2[int, pool.Result] {
	type reply struct {
		index  int
		result pool.Result
	}
	replies := make(chan reply, len(questions))
	for i, q := range questions {
		q.call.Began = l.now()
		q.call.To = pool.ReceiverFunc(func(_ int, r pool.Result) { replies <- reply{i, r} })
		q.to.Start(q.call)
	}

	return func(yield func(int, pool.Result) bool) {
		for range questions {
			select {
			case r := <-replies:
				if !yield(r.index, r.result) {
					return
				}
			case <-ctx.Done():
				return
			case <-l.ops.Closing.Done():
				return
			}
		}
	}
}

// keyQuestion asks a node what it has under a key.
func (l *Locker) keyQuestion(node int, key string) question {
	return question{l.nodes[node].Route(key), pool.Call{Script: scripts.Peek(key), Node: node}}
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

// readKey reads the result of a [Locker.keyQuestion], or of a call with the same reply.
func readKey(r pool.Result) (scripts.Inspected, error) {
	found, err := scripts.ParseInspect(r.Reply)
	return found, cmp.Or(r.Err, err, found.Err)
}
