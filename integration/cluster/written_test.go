package cluster_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/scripts"
	"github.com/redquorum/go-redlock/pool"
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
	l, name := open(t, patience, start(t, 0).Shards[0].Master.Addr()), nameIn(slotOn(0, 0), "job")
	release := scripts.Release([]string{name}, hold(t, l, name).Token(), 0).CallingNext(0, time.Second)
	to := tracker{func(int, pool.Result) {}, make(chan bool, 4)}
	node.SetOf(l).Nodes[0].Route(name).Start(pool.Call{Script: release, To: to, Began: node.SetOf(l).Clock.Elapsed()})
	for _, want := range []bool{false, false, true} {
		require.Equal(t, want, <-to.steps)
	}
}
