package redlock

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/redquorum/go-redlock/internal/decide/lease"
	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/pool"
)

// An obstacle keeps a connected node from voting: its server refuses the scripts, or a guard cannot
// verify that server. The pool reports neither, because its connection works.
type obstacle struct {
	cause obstacleCause
	key   string // of the lock that has met it, which identifies the shard of a cluster
	// onlyGrants says that renewals may work all the same, as they do on a server that is full.
	onlyGrants bool
}

// obstacleCause tells obstacles apart. Their texts cannot, because these have ports and times.
type obstacleCause struct {
	reply    refusal.Kind
	timedOut bool
}

// An obstacleLog logs when an obstacle of one node begins, changes its cause, and ends.
type obstacleLog struct {
	mu     sync.Mutex               // keeps changes of logged in the order of their lines
	logged atomic.Pointer[obstacle] // nil while the node votes, which then costs no mutex
	ration logRation                // A server at its memory limit can refuse every other call.
}

// noteObstacle updates the log of a node by the result of a command, and reports whether that has met
// an obstacle. Releases and checks show nothing, because they pass most obstacles.
func (r *request) noteObstacle(node int, result pool.Result) bool {
	op, key, l := r.command.Op, r.lock.keys[0], r.lock.locker
	if op != lease.Acquire && op != lease.Renew {
		return false
	}
	if result.Err == nil {
		l.logVote(node, key, op)
		return false
	}
	met := &obstacle{key: key, cause: obstacleCause{reply: refusal.Of(result.Err)}}
	switch why := refusal.WhyUnverified(result.Err); {
	case why != nil:
		met.cause.timedOut = errors.Is(why, pool.ErrTimeout)
	case result.Sent == pool.Answered && met.cause.reply.StopsLocks():
		met.onlyGrants = op == lease.Acquire
	default:
		return false
	}
	l.logObstacle(node, met, result.Err)
	return true
}

func (l *Locker) logObstacle(node int, met *obstacle, err error) {
	o := &l.obstacles[node]
	o.mu.Lock()
	defer o.mu.Unlock()
	if logged := o.logged.Load(); logged != nil && logged.cause == met.cause {
		return
	}
	if _, ok := o.ration.take(l.now()); ok {
		o.logged.Store(met)
		l.log.Warn("node is connected, but cannot vote", "node", l.nodes[node].Name(), "error", err)
	}
}

// logVote ends the node's obstacle, unless the vote would have passed it.
func (l *Locker) logVote(node int, key string, op lease.Op) {
	o, n := &l.obstacles[node], l.nodes[node]
	logged := o.logged.Load()
	if logged == nil || logged.onlyGrants && op != lease.Acquire || n.Server(logged.key) != n.Server(key) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.logged.CompareAndSwap(logged, nil) {
		l.log.Info("node votes again", "node", n.Name())
	}
}

// reportLateObstacle tells the metrics of an obstacle that the event of an attempt has missed. The
// other nodes can decide every attempt first, and a caller can give up while a guard waits for a proof.
func (l *Locker) reportLateObstacle(node int, err error) {
	if report := l.set.LateObstacles.Load(); report != nil {
		(*report)(l.nodes[node].Name(), err)
	}
}
