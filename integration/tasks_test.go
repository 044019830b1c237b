//go:build linux

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

// newFleetOfThree follows the page for three servers, and waits for their first pause.
func newFleetOfThree(t *testing.T) (f *fleet, three []*servers.Server) {
	t.Helper()
	f = &fleet{recipe: readRecipe(t, manual.QuorumRecipe)}
	three = f.startThree()
	f.operate(manual.AwaitingThePause.Text(t))
	return f, three
}

// A server is restarted at the end, which shows that it has saved its users.
func TestTheManualAddsUsersToRunningServersUnderAHeldLock(t *testing.T) {
	t.Parallel()
	f, three := newFleetOfThree(t)
	f.handOver("", "redlock run")
	steps := choreSteps(t, manual.AddingUsers, three...)
	require.Len(t, steps, 4)
	create, count, turnOff := steps[0], steps[2], steps[3]

	t.Log("steps 1 and 2")
	lines := regexp.MustCompile(`(?m)^ +user \w+ on .*\n`).FindAllString(manual.KeysAndACLs.Text(t), -1)
	f.write("users.txt", strings.Join(lines, "")+manual.AddingUsers.Blocks(t)["conf"][0])
	out, err := f.shell(create)
	require.NoError(t, err, out)
	assert.Equal(t, strings.Repeat("OK\n", 12), out)

	t.Log("steps 3 and 4")
	asLocker, _, _ := strings.Cut(f.snippet(manual.LoginOfLocker), "redlock check")
	f.awaitOutput(f.snippet(manual.LoginOfLocker), "0 errors, 0 warnings")
	f.awaitOutput(count, "user=default")
	f.handOver(asLocker, "redlock run")
	out, err = f.shell(count)
	require.NoError(t, err, out)
	assert.Contains(t, out, "user=locker")
	assert.NotContains(t, out, "user=default")

	t.Log("step 5")
	f.operate(count + turnOff)
	time.Sleep(f.ttl())
	three[0].UseUser("admin", "third")
	require.NoError(t, three[0].Restart())
	_, err = three[0].Do("AUTH", "default", "PASSWORD")
	require.ErrorContains(t, err, "WRONGPASS")
	f.operate(asLocker + manual.AwaitingThePause.Text(t))
	f.holder.finish()
}

func TestTheVariablesForDevelopmentNeedNoPauseOnANewServer(t *testing.T) {
	t.Parallel()
	r := readRecipe(t, manual.QuorumRecipe)
	server, err := r.lab.Server()
	require.NoError(t, err)
	r.local = strings.NewReplacer("localhost:6379", server.Addr())
	r.blocks["sh"][0] = manual.InDevelopment.Text(t)

	out, err := r.shell("redlock run --once 50s job -- echo ran")
	require.NoError(t, err, out)
	assert.Regexp(t, `(?s)granted\n.*ran\n`, out)
	assert.NotContains(t, out, "guard's pause")

	t.Log("an explicit guard stays on")
	out, err = r.shell("REDLOCK_FAILOVER_GUARD=10s redlock run --try --wait-for-guard=false hello -- true")
	require.Error(t, err, out)
	assert.Contains(t, out, "pauses new locks")
}

func TestEnvironmentsAreSeparateUnlessOnePrefixBeginsWithAnother(t *testing.T) {
	t.Parallel()
	f, _ := newFleetOfThree(t)
	f.operate("for prefix in production: staging: lock:staging:; do redlock check --prepare --key-prefix $prefix; done")
	f.awaitOutput("redlock check --key-prefix lock:staging:", "0 errors, 0 warnings")

	out, err := f.shell(f.snippet(manual.TwoEnvironments))
	require.NoError(t, err, out)
	assert.Equal(t, "independent\n", out)

	for staging, seen := range map[string]bool{"staging:": false, "lock:staging:": true} {
		out, err := f.shell("redlock run --key-prefix " + staging + " rehearsal -- redlock list")
		require.NoError(t, err, out)
		assert.Equal(t, seen, strings.Contains(out, "rehearsal"), out)
	}
}

// The manual's table was measured as changes of used_memory on Redis 7.0, with lock names of 18
// bytes and counter names of 42 bytes. Its figures for the whole process are changes of the
// resident set size.
func TestTheManualsMemorySufficesForProcessesWithLocksAndWaiters(t *testing.T) {
	t.Parallel()
	const processes, locksOfEach = 40, 50
	f, three := newFleetOfThree(t)

	var limit float64
	rows := manual.MemoryOfAServer.Rows(t)
	counts := []float64{1, 2 * processes, processes * locksOfEach, processes * locksOfEach}
	require.Len(t, rows, len(counts))
	for i, row := range rows {
		kB, err := strconv.ParseFloat(strings.TrimSuffix(row[1], " kB"), 64)
		require.NoError(t, err)
		limit += 2 * counts[i] * kB * 1000
	}
	var urls []string
	for _, s := range three {
		f.order(s, fmt.Sprintf("CONFIG SET maxmemory %.0f", limit))
		urls = append(urls, "redis://:PASSWORD@"+s.Addr())
	}

	for process := range processes {
		l, err := redlock.New(urls, redlock.WithFencing(true), redlock.WithNodeTimeout(eventually/4)) // The machine may be busy.
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, l.Close()) })

		for i := range locksOfEach {
			lock, err := l.Acquire(t.Context(), fmt.Sprintf("order:%012d", process*locksOfEach+i))
			require.NoError(t, err)
			t.Cleanup(func() { _ = lock.Release(t.Context()) }) // The keys are deleted although that context has ended.
		}

		// A waiter opens the second connection.
		_, err = l.Acquire(t.Context(), fmt.Sprintf("order:%012d", 0), redlock.WithMaxWait(100*time.Millisecond))
		require.Error(t, err)
	}

	commands := choreSteps(t, manual.MeasuringAServer, three...)
	out, err := f.shell(strings.Replace(commands[0], "redlock bench", "redlock bench --duration 200ms", 1))
	require.NoError(t, err, out)
	assert.Contains(t, out, "used_memory_peak_human:")
	fields, err := three[0].Info()
	require.NoError(t, err)
	peak, err := strconv.ParseFloat(fields["used_memory_peak"], 64)
	require.NoError(t, err)
	assert.Less(t, peak, limit)
}

func TestTroubleshootingShowsWhatAHolderAndARestartLookLike(t *testing.T) {
	t.Parallel()
	f, three := newFleetOfThree(t)

	t.Log("a stuck lock")
	line, sample, _ := strings.Cut(strings.TrimPrefix(f.snippet(manual.SampleOfInspect), "$ "), "\n")
	out, err := f.shell("redlock run --owner web1:4711 account:42 -- sh -c 'sleep 1; " + line + "'") // The key reaches the third server, too.
	require.NoError(t, err, out)
	assert.ElementsMatch(t, shapeOf(sample), shapeOf(out))

	t.Log("a pause")
	f.handOver("exec 2>log\n", "redlock run --verbose")
	require.NoError(t, three[1].Restart())
	out, err = f.shell("redlock check")
	require.NoError(t, err, out)
	assert.Contains(t, out, "warning: pause")

	// The page has the form of slog's default logger, and the command that of its text handler.
	want := strings.TrimSpace(strings.TrimPrefix(f.snippet(manual.LineOfAPause), "WARN "))
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		log, err := os.ReadFile(filepath.Join(f.dir, "log"))
		require.NoError(c, err)
		assert.Contains(c, regexp.MustCompile(`level=WARN msg="(.*?)"`).ReplaceAllString(string(log), "$1"), want)
	}, eventually, 100*time.Millisecond)
	f.holder.finish()
}
