//go:build unix

package failover

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// These are an explicit guard of one default TTL, and a key prefix whose slot is in the first shard.
const manualGuard, firstShard = 10 * time.Second, "{b}:"

// A replicated is a node that fails over by itself.
type replicated struct {
	url       string
	master    *servers.Server
	witnesses []*servers.Server
	setWait   func(witness *servers.Server, ms int) (any, error) // sets how long it waits for the master
	repeats   func(log string) bool                              // reports whether a witness has logged a second election
}

func behindSentinels(t *testing.T) *replicated {
	t.Helper()
	g, err := servers.For(t).Group("locks", 1, 3)
	require.NoError(t, err)
	return &replicated{
		url: "redis+sentinel://" + strings.Join(servers.Addrs(g.Sentinels), ",") + "/locks", master: g.Master, witnesses: g.Sentinels,
		setWait: func(w *servers.Server, ms int) (any, error) {
			return w.Do("SENTINEL", "SET", "locks", "down-after-milliseconds", ms)
		},
		repeats: func(log string) bool { return strings.Contains(log, "+new-epoch 2") },
	}
}

func inCluster(t *testing.T) *replicated {
	t.Helper()
	c, err := servers.For(t).Cluster(3, 1)
	require.NoError(t, err)
	r := &replicated{
		url: "redis+cluster://" + strings.Join(c.Addrs(), ","), master: c.Shards[0].Master,
		setWait: func(w *servers.Server, ms int) (any, error) { return w.Do("CONFIG", "SET", "cluster-node-timeout", ms) },
		repeats: func(log string) bool { return strings.Count(log, "Starting a failover election") > 1 },
	}
	for _, shard := range c.Shards {
		r.witnesses = append(r.witnesses, shard.Master, shard.Replicas[0])
	}
	return r
}

// setSlowestApproved lowers the witnesses' setting until Check approves it, and returns its milliseconds.
func (r *replicated) setSlowestApproved(t *testing.T) int {
	t.Helper()
	a, err := admin.New([]string{r.url}, redlock.WithFailoverGuard(manualGuard), redlock.WithKeyPrefix(firstShard), redlock.WithNodeTimeout(2*time.Second))
	require.NoError(t, err)
	defer a.Close()
	for ms := 4000; ms > 0; ms -= 100 {
		for _, w := range r.witnesses {
			_, err := r.setWait(w, ms)
			require.NoError(t, err)
		}
		report, err := a.Check(t.Context())
		require.NoError(t, err)
		if !slices.ContainsFunc(report.Findings, func(f admin.Finding) bool { return f.What == "failover" }) {
			return ms
		}
	}
	require.FailNow(t, "Check approves no setting")
	return 0
}

// startJob runs a program under the command, and returns a function that ends it.
func startJob(t *testing.T, command, url, name string) (end func() error) {
	t.Helper()
	job := exec.CommandContext(t.Context(), command, "run", "--nodes", url, "--key-prefix", firstShard, "--failover-guard", manualGuard.String(),
		name, "--", "sh", "-c", "echo held; exec cat")
	job.Stderr = os.Stderr
	in, err := job.StdinPipe()
	require.NoError(t, err)
	out, err := job.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, job.Start())
	require.True(t, bufio.NewScanner(out).Scan(), "the job has not begun")
	return func() error {
		require.NoError(t, in.Close())
		return job.Wait()
	}
}

// lossesAfter lets the master fail under locks of the library and of the command, and returns their errors.
func (r *replicated) lossesAfter(t *testing.T, command string, fail func(*servers.Process) error) (losses []error) {
	t.Helper()
	l, err := redlock.New([]string{r.url}, redlock.WithFailoverGuard(manualGuard), redlock.WithKeyPrefix(firstShard))
	require.NoError(t, err)
	defer l.Close()
	var outcomes []func() error
	const holders = 7 // They begin at different moments, so that one of each kind is about to renew.
	for i := range holders {
		k, err := l.Acquire(t.Context(), fmt.Sprint("lock", i), redlock.WithAutoRenew(true))
		require.NoError(t, err)
		outcomes = append(outcomes, k.Err, startJob(t, command, r.url, fmt.Sprint("job", i)))
		time.Sleep(manualGuard / 3 / holders)
	}
	time.Sleep(rand.N(time.Second)) // The witnesses' pings have a phase, too.
	require.NoError(t, fail(r.master.Process))
	time.Sleep(manualGuard) // No lock lasts this long without a renewal.
	for _, outcome := range outcomes {
		if err := outcome(); err != nil {
			losses = append(losses, err)
		}
	}
	return losses
}

func TestTheSlowestFailoverThatCheckApprovesCostsNoLock(t *testing.T) {
	servers.For(t) // It skips the test if there are no servers.
	command := filepath.Join(t.TempDir(), "redlock")
	built, err := exec.CommandContext(t.Context(), "go", "build", "-C", "../..", "-o", command, "./cmd/redlock").CombinedOutput()
	require.NoError(t, err, string(built))

	var wg sync.WaitGroup
	defer wg.Wait()
	for name, test := range map[string]struct {
		start  func(*testing.T) *replicated
		fail   func(*servers.Process) error
		manual int // the longest setting in the manual's table
	}{
		"a crash behind Sentinels": {behindSentinels, (*servers.Process).Kill, 1500},
		"a hang behind Sentinels":  {behindSentinels, (*servers.Process).Freeze, 1500},
		"a crash in a cluster":     {inCluster, (*servers.Process).Kill, 1000},
		"a hang in a cluster":      {inCluster, (*servers.Process).Freeze, 1000},
	} {
		wg.Go(func() {
			t.Run(name, func(t *testing.T) {
				for range 3 { // The manual excepts an election whose votes are split.
					r := test.start(t)
					assert.GreaterOrEqual(t, r.setSlowestApproved(t), test.manual)
					losses := r.lossesAfter(t, command, test.fail)
					if !slices.ContainsFunc(r.witnesses, func(w *servers.Server) bool { return r.repeats(w.Log()) }) {
						assert.Empty(t, losses)
						return
					}
					t.Log("the election was repeated")
				}
				t.Error("no election has succeeded at once")
			})
		})
	}
}
