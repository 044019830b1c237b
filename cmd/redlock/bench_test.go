package main

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/show"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

func TestBenchPrintsLatencies(t *testing.T) {
	t.Parallel()
	_, env := clusterWith(t)
	status, out, errs := programApart(t, env, "bench", "--duration", "2s", "-c", "2", "--fence")
	assert.Equal(t, exitOK, status, errs)
	assert.Regexp(t, `^3 nodes, 2 at once: [1-9]\d* pairs in \d+\.\d s, \d+ a second\n\n +p50 +p90 +p99 +longest\nacquire +[0-9.]+ ms`, out)
	assert.NotContains(t, out, "failed")
}

func TestBenchHasTheSameFieldsInJSONWhateverItMeasured(t *testing.T) {
	t.Parallel()
	_, env := clusterWith(t)
	status, out, errs := programApart(t, env, "--json", "bench", "--duration", "2s")
	assert.Equal(t, exitOK, status, errs)
	golden(t, "bench.json", out)
}

func TestQuantilesAreAtMostThreePercentTooLong(t *testing.T) {
	var l latencies
	assert.Zero(t, l.quantile(0.5))
	for us := range 1000 {
		l.record(time.Duration(us) * time.Microsecond)
	}
	for q, want := range map[float64]float64{0.5: 0.499, 0.9: 0.899, 0.99: 0.989, 1: 0.999} {
		assert.InEpsilon(t, want, l.quantile(q), 0.03, "q=%v", q)
	}
	l.record(math.MaxInt64)
	assert.Greater(t, l.quantile(1), 9e12)
}

func TestBenchCountsWhatFailed(t *testing.T) {
	cluster := redlocktest.Start(t, 3)
	locker, err := redlock.New(cluster.Addrs(), redlock.WithNodeTimeout(10*time.Second), redlock.WithTTL(time.Minute))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, locker.Close()) })
	b := &benchmark{}
	require.NoError(t, b.pair(t.Context(), locker, "job"))
	cluster.Node(0).Set("job", "somebody", time.Minute)
	cluster.Node(1).Set("job", "somebody", time.Minute)
	err = b.pair(t.Context(), locker, "job")
	require.ErrorIs(t, err, redlock.ErrTaken)
	b.fail(err)
	assert.Equal(t, 1, b.Pairs)
	assert.Contains(t, show.BenchText(&b.BenchReport), "\n1 failed; the last:\n  redlock: \"job\" is held")
}

func TestBenchRefusesNonsense(t *testing.T) {
	for args, want := range map[string]string{
		"bench":                                  "no nodes",
		"--nodes a:1 bench x":                    `bench: unexpected argument "x"`,
		"--nodes a:1 bench -- x":                 `bench: unexpected argument "x"`,
		"--nodes a:1 bench --duration 0s":        "bench: duration of 0s",
		"--nodes a:1 bench -c 0":                 "bench: concurrency of 0",
		"--nodes a:1 bench --ttl 1ms":            "--ttl 1ms",
		"--nodes a:1 --node-timeout 0s bench":    "--node-timeout 0s",
		"--nodes a:1 --restart-guard -1s bench":  "--restart-guard -1s",
		"--nodes a:1 --tls-ca /none bench":       "--tls-ca: cannot read the file",
		"--nodes a:1 --tls-ca /dev/null bench":   "--tls-ca: no certificate in /dev/null",
		"--nodes a:1 --tls-cert /dev/null bench": "--tls-cert and --tls-key",
	} {
		status, _, errs := program(t.Context(), nil, strings.Fields(args)...)
		assert.Equal(t, exitUsage, status, args)
		assert.Contains(t, errs, want, args)
	}
}

func TestBenchWithoutAQuorumFails(t *testing.T) {
	cluster := redlocktest.Start(t, 3)
	cluster.Node(0).Stop()
	cluster.Node(1).Stop()
	status, out, errs := program(t.Context(), nil, "bench", "--nodes", strings.Join(cluster.Addrs(), ","))
	assert.Equal(t, exitNoQuorum, status)
	assert.Empty(t, out)
	assert.Contains(t, errs, "cannot acquire")
}
