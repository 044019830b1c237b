package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
	"github.com/redquorum/go-redlock/redlock"
)

// A tracker passes on each step of its call: false when it leaves the queue, and true when it is written.
type tracker struct {
	pool.ReceiverFunc
	steps chan bool
}

func (r tracker) Track(_ int, written bool) { r.steps <- written }

// A program of the redsync adapter may exit as soon as its release counts as written.
func TestAReleaseThatAClusterRefusesCountsAsWrittenOnlyWhenItIsRepeated(t *testing.T) {
	t.Parallel()
	const name = "without a hash tag"
	l := open(t, patience, start(t, 0).Shards[0].Master.Addr())
	k := hold(t, l, name, redlock.WithFencing(false)) // A fencing counter would be refused first.
	release := scripts.Release([]string{name}, k.Token(), 0).CallingNext(time.Second)
	to := tracker{func(int, pool.Result) {}, make(chan bool, 4)}
	node.SetOf(l).Nodes[0].Route(name).Start(pool.Call{Script: release, To: to, Began: node.SetOf(l).Clock.Elapsed()})
	for _, want := range []bool{false, false, true} {
		require.Equal(t, want, <-to.steps)
	}
}
