package redlock_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/config"
	"github.com/redquorum/go-redlock/internal/decide/connpolicy"
	"github.com/redquorum/go-redlock/internal/decide/outage"
	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/redlock"
)

// tableJob is the window and the length of the job in the guide's table.
const tableJob = 30 * time.Second

// A jobRecipe is a row of that table.
type jobRecipe struct {
	name      string
	nodes     int
	variables []string // as export takes them, without the nodes
}

func jobRecipes(t *testing.T) []jobRecipe {
	t.Helper()
	page, err := os.ReadFile("../docs/setup.md")
	require.NoError(t, err)
	under := func(heading string) (variables []string) {
		block := regexp.MustCompile("(?s)## " + heading + "\n.*?```sh\nexport REDLOCK_NODES=.*?\n(.*?)```").FindSubmatch(page)
		require.NotNil(t, block, heading)
		return strings.Fields(strings.NewReplacer("export REDLOCK_", "", "'", "").Replace(string(block[1])))
	}
	advised := func(failover time.Duration) []string {
		ttl := outage.TTLToSurvive(failover).String()
		return []string{"FAILOVER_GUARD=" + ttl, "TTL=" + ttl, "OUTAGE_TOLERANCE=" + outage.ToleranceFor(failover).String()}
	}
	return []jobRecipe{
		{"three independent servers", 3, under("Three independent servers")},
		{"one Redis with a replica", 1, under("One Redis")},
		{"one Redis without a replica", 1, []string{"FAILOVER_GUARD=10s", "TTL=10s"}},
		{"one Redis that fails over by DNS", 1, under("A failover by DNS")},
		{"Sentinels", 1, under("Sentinels")},
		{"Sentinels with the default `down-after-milliseconds`", 1, advised(outage.OfSentinels(30 * time.Second))},
		{"Redis Cluster", 1, under("Redis Cluster")},
		{"Redis Cluster with the default `cluster-node-timeout`", 1, advised(outage.OfCluster(15 * time.Second))},
	}
}

// A mishap is what happens to the run before the interval. Each includes the one before it.
type mishap int

const (
	noMishap mishap = iota
	delayedRun
	crashedRun
)

// shortestInterval is when the lock of a run ends, with at least five seconds to spare, in steps of five.
func shortestInterval(c *config.Locker, m mishap) time.Duration {
	const step = 5 * time.Second
	wait, pause, linger := c.Lock.OutageTolerance, c.Node.RestartGuard*5/4, time.Duration(0)
	if c.Node.FailoverGuard > 0 {
		pause = connpolicy.Pause(c.Node.FailoverGuard, c.Node.FailoverDelay)
		linger = connpolicy.Linger(c.Node.FailoverDelay, c.Node.Timeout)
	}
	end := tableJob + wait
	if m >= delayedRun {
		end += wait + pause
	}
	if m >= crashedRun {
		end += c.Lock.TTL + linger
	}
	return (end + 2*step - 1).Truncate(step)
}

func TestTheGuidesTableForJobsFollowsFromTheRecipes(t *testing.T) {
	table := "| recipe | TTL and guard | flags beside `--once` | interval without a fault | after a failover | after a failover and a crash |\n|---|--:|---|--:|--:|--:|\n"
	for _, r := range jobRecipes(t) {
		export(t, append(r.variables, "NODES=a:1")...)
		c := node.SetOf(lockerFromEnv(t)).Locker
		table += fmt.Sprintf("| %s | %v s | `--long-window --wait %vs` | %v s | %v s | %v s |\n", r.name, c.Lock.TTL.Seconds(), c.Lock.OutageTolerance.Seconds(),
			shortestInterval(c, noMishap).Seconds(), shortestInterval(c, delayedRun).Seconds(), shortestInterval(c, crashedRun).Seconds())
	}
	guide, err := os.ReadFile("../docs/guide.md")
	require.NoError(t, err)
	if !strings.Contains(string(guide), table+"\n") {
		t.Errorf("docs/guide.md needs this table:\n%s", table)
	}
}

func TestTheGuidesIntervalsSkipNoRun(t *testing.T) {
	for _, r := range jobRecipes(t) {
		for m := range crashedRun + 1 {
			t.Run(fmt.Sprint(r.name, m), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { r.playTwoRuns(t, m) })
			})
		}
	}
}

// playTwoRuns requires that a run is not skipped after the shortest interval, and is a little earlier.
func (r jobRecipe) playTwoRuns(t *testing.T, m mishap) {
	c := newCluster(t, r.nodes)
	export(t, append(r.variables, "NODES="+strings.Join(c.Addrs(), ","))...)
	first, next := lockerFromEnv(t, redlock.WithDialer(c.Dial)), lockerFromEnv(t, redlock.WithDialer(c.Dial))
	settings := node.SetOf(first).Locker
	wait, interval := settings.Lock.OutageTolerance, shortestInterval(settings, m)
	opts := []redlock.LockOption{redlock.WithLongWindow(true), redlock.WithMaxWait(wait)}
	idle := func(context.Context, *redlock.Lock) error { return nil }
	require.NoError(t, first.Do(t.Context(), "outlasts the first pause", idle))

	due := time.Now()
	for i := 0; m >= delayedRun && i < r.nodes; i++ {
		c.Node(i).Stop()
		time.AfterFunc(wait-time.Second, func() { assert.NoError(t, c.Node(i).RestartEmpty()) })
	}
	ran, _ := first.DoOnce(t.Context(), job, tableJob, func(ctx context.Context, lock *redlock.Lock) error {
		time.Sleep(tableJob)
		if m == crashedRun { // Close gives up waiting for this function, and leaves the keys as a crash does.
			assert.NoError(t, cmp.Or(lock.Renew(ctx), first.Close()))
		}
		return nil
	}, opts...)
	require.True(t, ran)

	for _, at := range []time.Duration{interval - 12*time.Second, interval} {
		time.Sleep(time.Until(due.Add(at)))
		ran, err := next.DoOnce(t.Context(), job, tableJob, idle, opts...)
		require.NoError(t, err)
		require.Equal(t, at == interval, ran, "after %v", at)
	}
}
