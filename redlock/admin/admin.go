// Package admin inspects and manages the locks of a cluster. It is for tools, and for engineers on call.
//
//	a, err := admin.New([]string{"redis1:6379", "redis2:6379", "redis3:6379"})
//	...
//	defer a.Close()
//	status, err := a.Inspect(ctx, "invoices")
//	fmt.Println(status) // "invoices" is held by "web1:4711" on 3 of 3 nodes, TTL 8.2s
//
// [Admin.Inspect] shows who holds a lock, node by node. [Admin.List] lists the locks that are held. [Admin.Watch]
// lists them again and again, and reports what has changed. [WithInterval] sets how often, and [WithStuckAfter] for
// how long a lock may be held before it counts as stuck.
//
// [Admin.Break] takes a lock from a dead holder. [Admin.Check] says whether nodes are fit for locks, and what to fix.
package admin

import (
	"context"

	"github.com/redquorum/go-redlock/internal/lease"
	"github.com/redquorum/go-redlock/internal/lockctx"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// Admin inspects and manages the locks on some nodes. It is safe for concurrent use.
type Admin struct {
	locker *node.Set
	close  func() error
}

// New returns an Admin of the nodes at addrs. Give it the options of the programs whose locks you manage, above all
// [redlock.WithKeyPrefix]. [Admin.Check] compares the nodes with these options. New does not connect: that happens at
// the first call. Call [Admin.Close] when done.
func New(addrs []string, opts ...redlock.Option) (*Admin, error) {
	l, err := redlock.New(addrs, opts...)
	if err != nil {
		return nil, err
	}
	a := Of(l)
	a.close = l.Close
	return a, nil
}

// Of returns an Admin of the Locker's nodes. It uses the connections and options of the Locker, and ends with it.
func Of(l *redlock.Locker) *Admin {
	return &Admin{node.SetOf(l), func() error { return nil }}
}

// Close ends everything under way, and closes the connections. It is idempotent. After [Of], it does nothing.
func (a *Admin) Close() error { return a.close() }

// begin begins an operation, which Close waits for. The returned context ends with ctx, and
// when the Admin is closed. If begin returns no error, the caller must call end.
func (a *Admin) begin(ctx context.Context, op string, names ...string) (_ context.Context, end func(), err error) {
	if !a.locker.Ops.Enter() {
		return nil, nil, redlock.ErrClosed
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(a.locker.Ops.Closing, cancel)
	end = func() {
		stop()
		cancel()
		a.locker.Ops.Done()
	}
	if err := a.ended(ctx, op, names...); err != nil {
		end()
		return nil, nil, err
	}
	return ctx, end, nil
}

// ended returns why the context of an operation has ended, or nil.
func (a *Admin) ended(ctx context.Context, op string, names ...string) error {
	if a.locker.Ops.Closing.Err() != nil {
		return redlock.ErrClosed
	}
	if ended := lockctx.Ended(ctx); ended != nil {
		return &redlock.QuorumError{Op: op, Names: names, Quorum: lease.Quorum(len(a.locker.Nodes)), Ended: ended}
	}
	return nil
}

// ask sends each node its call, waits for the replies, up to the node timeout, and has them
// read. A node without a call is not asked. It returns why each node failed, and an error if too
// few did what they were asked to. If ctx ended or the Admin was closed, it returns only an error.
func (a *Admin) ask(
	ctx context.Context, call func(node int) *scripts.Call, read func(node int, reply any) error, op string, names ...string,
) (failed []error, err error) {
	ctx, end, err := a.begin(ctx, op, names...)
	if err != nil {
		return nil, err
	}
	defer end()
	type reply struct {
		node int
		pool.Result
	}
	replies := make(chan reply, len(a.locker.Nodes)) // room for all, so late ones block nobody
	deliver := pool.ReceiverFunc(func(node int, r pool.Result) { replies <- reply{node, r} })
	began, asked := a.locker.Clock.Elapsed(), 0
	for node, p := range a.locker.Nodes {
		if c := call(node); c != nil {
			asked++
			p.Route(c.Key).Start(pool.Call{Script: c, To: deliver, Node: node, Began: began})
		}
	}
	failed = make([]error, len(a.locker.Nodes))
	for range asked {
		select {
		case r := <-replies:
			if failed[r.node] = r.Err; r.Err == nil {
				failed[r.node] = read(r.node, r.Reply)
			}
		case <-ctx.Done():
			return nil, a.ended(ctx, op, names...)
		}
	}
	return failed, a.requireQuorum(failed, op, names...)
}

// all returns the same call for every node.
func all(call *scripts.Call) func(node int) *scripts.Call {
	return func(int) *scripts.Call { return call }
}

// requireQuorum returns an error unless a quorum of nodes did what it was asked to.
func (a *Admin) requireQuorum(failed []error, op string, names ...string) error {
	e := &redlock.QuorumError{Op: op, Names: names, Quorum: lease.Quorum(len(failed)), Outcome: redlock.ErrNoQuorum}
	for node, err := range failed {
		vote := redlock.VoteGranted
		if err != nil {
			vote = redlock.VoteFailed
			e.Failed++
		}
		e.Nodes = append(e.Nodes, redlock.NodeError{Op: op, Addr: a.locker.Nodes[node].Name(), Vote: vote, Err: err})
	}
	e.Granted = len(failed) - e.Failed
	if e.Granted >= e.Quorum {
		return nil
	}
	return e
}
