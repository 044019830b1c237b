package main

import (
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
// One loop stands for all goroutines: it writes the acquires of all of them in one piece to each node, awaits a quorum of
// replies to each, and does the same with the releases.
type floor struct {
	nodes  []redis.Conn
	quorum int32

	acquires, releases []request // by goroutine

	// The votes for each call, in the order in which the calls were written. Every call gets a vote of
	// each node in the end, and so a slot can be used again when no reply is that late.
	votes   [1 << 16]atomic.Int32
	decided atomic.Int64
	target  atomic.Int64
	done    chan struct{}
	failed  chan error
	readers sync.WaitGroup
}

type request struct {
	name string
	args []any
}

func openFloor(addrs []string, goroutines int) (_ *floor, err error) {
	f := &floor{quorum: int32(len(addrs)/2 + 1), done: make(chan struct{}, 1), failed: make(chan error, len(addrs))}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.close())
		}
	}()
	hashes := map[string]string{}
	for _, addr := range addrs {
		conn, err := redis.Dial("tcp", addr)
		if err != nil {
			return nil, err
		}
		f.nodes = append(f.nodes, conn)
		for _, s := range scripts.All() {
			if hashes[s.Name], err = redis.String(conn.Do("SCRIPT", "LOAD", s.Source)); err != nil {
				return nil, err
			}
		}
	}
	const token = "0123456789abcdefghijkl.benchmark:12345" // as long as ours
	for g := range goroutines {
		keys := []string{fmt.Sprintf("bench-floor-%d", g)}
		acquire := scripts.Acquire(keys, token, lockTTL, scripts.Fencing{})
		release := scripts.Release(keys, token, 0)
		f.acquires = append(f.acquires, request{"EVALSHA", append([]any{hashes["acquire"]}, acquire.Args...)})
		f.releases = append(f.releases, request{"EVALSHA", append([]any{hashes["release"]}, release.Args...)})
	}
	if len(f.nodes) == 1 {
		return f, nil
	}
	for _, n := range f.nodes {
		f.readers.Go(func() { f.read(n) })
	}
	return f, nil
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
		for _, calls := range [][]request{f.acquires[:goroutines], f.releases[:goroutines]} {
			f.target.Add(int64(len(calls)))
			for _, n := range f.nodes {
				for _, c := range calls {
					if err := n.Send(c.name, c.args...); err != nil {
						return t, err
					}
				}
				if err := n.Flush(); err != nil {
					return t, err
				}
			}
			if err := f.await(len(calls)); err != nil {
				return t, err
			}
		}
		t.ops += goroutines
	}
	t.elapsed = time.Since(start)
	return t, nil
}

// await waits until so many calls are decided. With one node it reads the replies itself, as a lone caller does.
func (f *floor) await(calls int) error {
	if len(f.nodes) > 1 {
		select {
		case <-f.done:
			return nil
		case err := <-f.failed:
			return err
		}
	}
	for range calls {
		if _, err := f.nodes[0].Receive(); err != nil {
			return err
		}
	}
	return nil
}

func (f *floor) close() error {
	var errs []error
	for _, n := range f.nodes {
		errs = append(errs, n.Close())
	}
	f.readers.Wait()
	return errors.Join(errs...)
}
