package main

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/scripts"
)

// A floor does what cannot be saved: it writes the commands that we send to one connection per node and counts the
// replies, and there is nothing else: no tokens, no clock, no errors that would be survived, nobody who could use it.
//
// One loop stands for all goroutines: it writes the acquires of all of them to each node as one bundle, awaits a quorum of
// replies, and does the same with the releases.
type floor struct {
	nodes  []redis.Conn
	quorum int32

	acquires, releases [][]any // These are the arguments of EVALSHA, by node.

	// The votes for each call, in the order in which the calls were written. Every call gets a vote of
	// each node in the end, and so a slot can be used again when no reply is that late.
	votes   [1 << 16]atomic.Int32
	decided atomic.Int64
	target  atomic.Int64
	done    chan struct{}
	failed  chan error
	readers sync.WaitGroup
}

func openFloor(addrs []string, goroutines int, guarded bool) (_ *floor, err error) {
	f := &floor{quorum: int32(len(addrs)/2 + 1), done: make(chan struct{}, 1), failed: make(chan error, len(addrs))}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.close())
		}
	}()

	for _, addr := range addrs {
		conn, err := redis.Dial("tcp", addr)
		if err != nil {
			return nil, err
		}
		f.nodes = append(f.nodes, conn)

		protect := func(c *scripts.Call) *scripts.Call { return c }
		if guarded {
			if protect, err = defaultGuardOn(conn, len(addrs) > 1); err != nil {
				return nil, err
			}
		}
		if err := f.prepare(conn, goroutines, protect); err != nil {
			return nil, err
		}
	}

	if len(f.nodes) == 1 {
		return f, nil
	}
	for _, n := range f.nodes {
		f.readers.Go(func() { f.read(n) })
	}
	return f, nil
}

// defaultGuardOn returns what adds the default guard to an acquisition, on a server whose first pause is over.
func defaultGuardOn(conn redis.Conn, isOneOfSeveral bool) (func(*scripts.Call) *scripts.Call, error) {
	guard := scripts.Guard{Pause: lockTTL}
	identify := func(c *scripts.Call) *scripts.Call { return c }
	if isOneOfSeveral {
		check := guard.Check().OnServer("", scripts.Marker{})
		reply, err := conn.Do("EVAL", check.AppendArgs([]any{check.Script.Source}, false)...)
		state, malformed := scripts.ParseGuard(reply)
		if err := cmp.Or(err, malformed); err != nil {
			return nil, err
		}
		identify = func(c *scripts.Call) *scripts.Call { return c.OnServer(state.ID, state.Marker) }
	}

	return func(c *scripts.Call) *scripts.Call {
		return scripts.EvictionCheck{Pause: guard.Pause}.AddTo(identify(guard.Protect(c)))
	}, nil
}

// prepare adds the two commands for a node.
func (f *floor) prepare(conn redis.Conn, goroutines int, protect func(*scripts.Call) *scripts.Call) error {
	const token = "0123456789abcdefghijkl.benchmark:12345" // as long as ours
	var acquires, releases []*scripts.Call
	for g := range goroutines {
		keys := []string{fmt.Sprintf("bench-floor-%d", g)}
		acquires = append(acquires, protect(scripts.Acquire(keys, token, lockTTL, scripts.Fencing{})))
		releases = append(releases, scripts.Release(keys, token, 0).CallingNext(nodeTimeout))
	}

	acquire, errAcquire := loadAndEncode(conn, acquires)
	release, errRelease := loadAndEncode(conn, releases)
	f.acquires, f.releases = append(f.acquires, acquire), append(f.releases, release)
	return errors.Join(errAcquire, errRelease)
}

// loadAndEncode returns the arguments of EVALSHA for some calls. It runs them once, because the floor reads no reply.
func loadAndEncode(conn redis.Conn, calls []*scripts.Call) ([]any, error) {
	hash, err := redis.String(conn.Do("SCRIPT", "LOAD", calls[0].Script.Source))
	if err != nil {
		return nil, err
	}

	args := calls[0].AppendArgs([]any{hash}, false)
	if len(calls) > 1 {
		args = scripts.AppendBundle([]any{hash}, calls)
	}
	reply, err := conn.Do("EVALSHA", args...)
	if err == nil && len(calls) > 1 {
		_, err = redis.Int64s(reply, nil)
	}
	return args, err
}

// read counts the replies of one node until its connection is closed.
func (f *floor) read(node redis.Conn) {
	for i := 0; ; i++ {
		if _, err := node.Receive(); err != nil {
			f.failed <- err
			return
		}
		if f.votes[i%len(f.votes)].Add(1)%int32(len(f.nodes)) == f.quorum%int32(len(f.nodes)) &&
			f.decided.Add(1) == f.target.Load() {
			f.done <- struct{}{}
		}
	}
}

// loop makes pairs in batches of goroutines until the time is over.
func (f *floor) loop(goroutines int, d time.Duration) (tally, error) {
	t := tally{}
	start := time.Now()
	for t.ops == 0 || time.Since(start) < d {
		for _, commands := range [...][][]any{f.acquires, f.releases} {
			f.target.Add(1)
			for i, n := range f.nodes {
				if err := errors.Join(n.Send("EVALSHA", commands[i]...), n.Flush()); err != nil {
					return t, err
				}
			}
			if err := f.await(); err != nil {
				return t, err
			}
		}
		t.ops += goroutines
	}
	t.elapsed = time.Since(start)
	return t, nil
}

// await waits until the latest command is decided. With one node it reads the replies itself, as a lone caller does.
func (f *floor) await() error {
	if len(f.nodes) > 1 {
		select {
		case <-f.done:
			return nil
		case err := <-f.failed:
			return err
		}
	}
	_, err := f.nodes[0].Receive()
	return err
}

func (f *floor) close() error {
	var errs []error
	for _, n := range f.nodes {
		errs = append(errs, n.Close())
	}
	f.readers.Wait()
	return errors.Join(errs...)
}
