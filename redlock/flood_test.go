package redlock_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/refusal"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/leader"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
	"github.com/redquorum/go-redlock/redlock/semaphore"
)

// A use is one call with a name. It returns when its work does, or ctx ends.
type use func(ctx context.Context, l *redlock.Locker, name string, work func(context.Context, *redlock.Lock) error)

var uses = map[string]use{
	"locks": func(ctx context.Context, l *redlock.Locker, name string, work func(context.Context, *redlock.Lock) error) {
		_ = l.Do(ctx, name, work)
	},
	"readers": func(ctx context.Context, l *redlock.Locker, name string, work func(context.Context, *redlock.Lock) error) {
		_ = l.Do(ctx, name, work, redlock.WithShared(true))
	},
	"permits": func(ctx context.Context, l *redlock.Locker, name string, work func(context.Context, *redlock.Lock) error) {
		_ = semaphore.Do(ctx, l, name, 1, work)
	},
	"jobs": func(ctx context.Context, l *redlock.Locker, name string, work func(context.Context, *redlock.Lock) error) {
		_, _ = l.DoOnce(ctx, name, time.Minute, work)
	},
	"leaders": func(ctx context.Context, l *redlock.Locker, name string, work func(context.Context, *redlock.Lock) error) {
		_ = leader.Run(ctx, l, name, work)
	},
}

// floodSpan is how long commands are counted, after as long a time in which the load can build up.
const floodSpan = 5 * time.Second

// A load is what a node gets within floodSpan.
type load struct{ scripts, all int }

// loadUnder returns the load of the busiest node while one node has a fault. With waits, another Locker
// holds six names, and a use waits for each. Otherwise there are four short uses a second, with new names.
func loadUnder(t *testing.T, u use, waits bool, fault func(*redlocktest.Node)) (most load) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		l, holder := newLocker(t, c), newLocker(t, c)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		hold := func(ctx context.Context, _ *redlock.Lock) error { <-ctx.Done(); return nil }
		fault(c.Node(0))
		if waits {
			for i := range 6 {
				name := fmt.Sprint(job, i)
				running.Go(func() { _ = holder.DoAll(ctx, []string{name, name + "/1"}, hold) })
				synctest.Wait()
				running.Go(func() { u(ctx, l, name, hold) })
			}
		} else {
			running.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					brief, stop := context.WithTimeout(ctx, 200*time.Millisecond)
					u(brief, l, fmt.Sprint(job, i), hold)
					stop()
					time.Sleep(50 * time.Millisecond)
				}
			})
		}
		time.Sleep(floodSpan)
		calledBefore, before := calls(c), commands(c)
		time.Sleep(floodSpan)
		called := calls(c)
		for node, count := range commands(c) {
			most.scripts = max(most.scripts, called[node]-calledBefore[node])
			most.all = max(most.all, count-before[node])
		}
	})
	return most
}

func TestANodeThatKeepsReplyingWithErrorsIsNotFlooded(t *testing.T) {
	harness.Slow(t)
	wordings := refusal.Wordings()
	replies := map[refusal.Kind]string{refusal.Other: "ERR nobody has seen this before"}
	for _, beginning := range slices.Sorted(maps.Keys(wordings)) {
		replies[wordings[beginning]] = beginning + " 1 elsewhere:1"
	}
	type fault struct {
		kind     refusal.Kind
		reply    string
		commands []string // none means all
	}
	var faults []fault
	for _, kind := range slices.Sorted(maps.Keys(replies)) {
		reply := replies[kind]
		faults = append(faults, fault{kind, reply, nil}, fault{kind, reply, []string{"EVAL", "EVALSHA"}})
		// These can also interrupt a script that has done a part of its work.
		if kind == refusal.Forbidden || kind == refusal.Unwritable || kind == refusal.ReadOnly || kind == refusal.Other {
			for _, command := range []string{"SET", "GET", "DEL", "ZADD", "PUBLISH"} {
				faults = append(faults, fault{kind, reply, []string{command}})
			}
		}
	}
	const seconds = int(floodSpan / time.Second)
	for i, name := range slices.Sorted(maps.Keys(uses)) {
		u := uses[name]
		for _, waits := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", waiting: ", waits), func(t *testing.T) {
				t.Parallel()
				healthy := loadUnder(t, u, waits, func(*redlocktest.Node) {})
				require.Positive(t, healthy.scripts)
				for j, f := range faults {
					if testing.Short() && j%len(uses) != i {
						continue // In the quick run, the uses share the faults.
					}
					multiple := 4
					if f.kind.Reroutes() {
						multiple = 21
					}
					got := loadUnder(t, u, waits, func(n *redlocktest.Node) { n.SetError(f.reply, f.commands...) })
					assert.LessOrEqual(t, got.scripts, multiple*healthy.scripts+4*seconds, "%v: %+v, and %+v when healthy", f, got, healthy)
					assert.LessOrEqual(t, got.all-got.scripts, 80*seconds, "%v: it connects too often", f)
				}
			})
		}
	}
}

func TestContendersDoNotFloodANodeThatQueuesThemButGrantsNothing(t *testing.T) {
	t.Parallel()
	work := func(context.Context, *redlock.Lock) error {
		time.Sleep(200 * time.Millisecond)
		return nil
	}
	for _, name := range []string{"locks", "permits"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer cancel()
			for range 20 {
				l := newLocker(t, c)
				running.Go(func() {
					for ctx.Err() == nil {
						uses[name](ctx, l, job, work)
						time.Sleep(time.Millisecond)
					}
				})
			}
			each(c, upTo(3), func(n *redlocktest.Node) { n.SetDelay(time.Millisecond / 2) })
			measure := func() []int {
				time.Sleep(floodSpan)
				before := calls(c)
				time.Sleep(floodSpan)
				scripts := calls(c)
				for node := range scripts {
					scripts[node] -= before[node]
				}
				return scripts
			}
			healthy := measure()
			queue := slices.Index(healthy, slices.Max(healthy))
			c.Node(queue).SetError("NOPERM this user may not", "SET")
			require.Less(t, slices.Max(measure()), 4*healthy[queue], name)
		})
	}
}

func TestKeysThatAreForbiddenForGoodDoNotHoldUpOneThatMetABusyMoment(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithTTL(time.Minute))
		good := acquired(t, l, job)
		for i := range 50 {
			k := acquired(t, l, fmt.Sprint("stuck", i), redlock.WithShared(true))
			c.Node(0).SetError("NOPERM this user may not", "ZREM")
			released(t, k)
		}
		time.Sleep(5 * time.Second)
		c.Node(0).SetError("BUSY with a script")
		released(t, good)
		c.Node(0).SetError("NOPERM this user may not", "ZREM")
		time.Sleep(100 * time.Millisecond)
		requireFree(t, c, job)
	})
}

func TestCloseSeesThatARefusingNodeHasRecovered(t *testing.T) {
	for range 10 { // The pauses are random.
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			l := newLocker(t, c, redlock.WithTTL(time.Minute))
			c.Node(0).SetError("BUSY with a script", "DEL")
			for i := range 20 {
				released(t, acquired(t, l, fmt.Sprint(job, i)))
			}
			time.Sleep(3 * time.Second)
			time.AfterFunc(redlock.DefaultNodeTimeout*3/2, func() { c.Node(0).SetError("") })
			require.NoError(t, l.Close())
			require.Less(t, len(c.Node(0).Keys()), 20)
		})
	}
}

func TestCleanupAtANodeThatRefusesIsPacedAndCatchesUpAfterwards(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c, redlock.WithTTL(time.Minute))
		// The release of this key never succeeds, while the others do once the node has recovered.
		stuck := acquired(t, l, "stuck", redlock.WithShared(true))
		c.Node(0).SetError("NOPERM this user may not", "DEL", "ZREM")
		released(t, stuck)
		const locks = 300
		before := calls(c)[0]
		for i := range locks {
			released(t, acquired(t, l, fmt.Sprint(job, i)))
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		require.Less(t, calls(c)[0]-before, 3*locks+150, "a forbidden release is sent once more, without the queue's keys")
		require.Equal(t, locks+1, l.CleanupsPending())

		c.Node(0).SetError("NOPERM this user may not", "ZREM")
		time.Sleep(2100 * time.Millisecond) // a turn for the stuck key, and one for another
		require.Equal(t, 1, l.CleanupsPending())
	})
}

func TestRefusedLeftoversAreForgottenWhenTheirKeysHaveExpired(t *testing.T) {
	synctest.Test(parallel(t), func(t *testing.T) {
		c := newCluster(t, 3)
		l := newLocker(t, c)
		c.Node(0).SetError("NOPERM this user may not", "DEL")
		for i := range 200 {
			ttl := time.Second
			if i%2 == 0 {
				ttl = time.Hour
			}
			released(t, acquired(t, l, fmt.Sprint(job, i), redlock.WithTTL(ttl)))
		}
		time.Sleep(4 * time.Second)
		require.Equal(t, 100, l.CleanupsPending())
	})
}
