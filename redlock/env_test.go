package redlock_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/node"
	"github.com/redquorum/go-redlock/internal/settings"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
)

// export replaces all REDLOCK_ variables with entries such as "TTL=10s", until the test ends.
func export(t *testing.T, entries ...string) {
	t.Helper()
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, settings.VariablePrefix) {
			t.Setenv(name, "")
			require.NoError(t, os.Unsetenv(name))
		}
	}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(settings.VariablePrefix+name, value)
	}
}

func lockerFromEnv(t *testing.T, opts ...redlock.Option) *redlock.Locker {
	t.Helper()
	l, err := redlock.NewFromEnv(opts...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, l.Close()) })
	return l
}

func TestNewFromEnvNamesTheVariableThatItRefuses(t *testing.T) {
	other, err := redlock.New([]string{"b:1"})
	require.NoError(t, err)
	defer other.Close()
	for _, test := range []struct {
		variables string // separated by semicolons
		option    redlock.Option
		want      string
	}{
		{"NODES=", nil, "no nodes: set REDLOCK_NODES"},
		{"NODES=a:1,b:1", nil, "REDLOCK_NODES: 2 nodes"},
		{"NODES=redis://:hunter2@a:port", nil, "REDLOCK_NODES: node 1"},
		{"RESTART_GUARD=20", nil, "REDLOCK_RESTART_GUARD: missing unit"},
		{"RESTART_GUARD=-1s", nil, "REDLOCK_RESTART_GUARD=-1s: not between"},
		{"NO_GUARD=perhaps", nil, "REDLOCK_NO_GUARD: want true or false"},
		{"RESTART_GUARD=0;FAILOVER_DELAY=20s", nil, "REDLOCK_FAILOVER_DELAY=20s: it protects nothing without REDLOCK_FAILOVER_GUARD"},
		{"NODE_TIMEOUT=0", nil, "REDLOCK_NODE_TIMEOUT=0s: not between"},
		{"TTL=1ms", nil, "REDLOCK_TTL: not between"},
		{"TTL=10s REDLOCK_PASSWORD=hunter2", nil, "REDLOCK_TTL: want a duration"},
		{"TTL=20000", nil, "or 20000ms for milliseconds"},
		{`TTL="10s"`, nil, "REDLOCK_TTL: remove the quotes"},
		{"TTL=\ufeff10s", nil, "REDLOCK_TTL: the value includes a line break or an invisible character"},
		{"TLS_INSECURE=true # hunter2", nil, "REDLOCK_TLS_INSECURE: the value seems to include a comment"},
		{"NODES=$REDIS_URL", nil, "REDLOCK_NODES: node 1: address: seems to include a variable"},
		{"NODES=redis://:$hunter2#@a:1", nil, "# as %23"},
		{"PREVIOUS_NODES=redis://:hunter2@b # old", nil, "REDLOCK_PREVIOUS_NODES: node 2: address: seems to include a comment"},
		{"NODES=redis://:hunter2@a,${B},redis://:hunter2@c", nil, "node 2: address: seems to include a variable"},
		{"NODES=redis-sentinel://:hunter2@a:1/0#name", nil, "write a Sentinel URL"},
		{"PASSWORD_FILE=${DIR}/hunter2", nil, "a variable that nothing has expanded"},
		{"NODES=redis://:hunter2@a;USER=ann", nil, "REDLOCK_USER: an address has a password without this user"},
		{`KEY_PREFIX="lock:"`, nil, "REDLOCK_KEY_PREFIX is"},
		{"KEY_PREFIX=redlock:", nil, "REDLOCK_KEY_PREFIX ("},
		{"TLS_INSECURE=maybe", nil, "REDLOCK_TLS_INSECURE: want true or false"},
		{"PASSWORD_FILE=hunter2", nil, "REDLOCK_PASSWORD_FILE: cannot read"},
		{"PREVIOUS_KEY_PREFIX=old:", nil, "REDLOCK_PREVIOUS_KEY_PREFIX needs REDLOCK_PREVIOUS_NODES"},
		{"PREVIOUS_NODES=a:1", nil, "REDLOCK_NODES and REDLOCK_PREVIOUS_NODES: "},
		{"PREVIOUS_NODES=b:1;PREVIOUS_RESTART_GUARD=-1s", nil, "REDLOCK_PREVIOUS_RESTART_GUARD=-1s"},
		{"KEY_PREFIX=lock:", redlock.WithKeyPrefix(""), "contradicts REDLOCK_KEY_PREFIX"},
		{"RESTART_GUARD=0", redlock.WithRestartGuard(time.Minute), "contradicts REDLOCK_RESTART_GUARD"},
		{"FAILOVER_GUARD=20s", redlock.WithFailoverGuard(0), "contradicts REDLOCK_FAILOVER_GUARD"},
		{"FAILOVER_GUARD=20s;FAILOVER_DELAY=5s", redlock.WithFailoverDelay(3 * time.Second), "contradicts REDLOCK_FAILOVER_DELAY"},
		{"PREVIOUS_NODES=b:1", redlock.WithPrevious(other), "contradicts REDLOCK_PREVIOUS_NODES"},
		{"TTL=10s", redlock.WithTTL(time.Millisecond), "WithTTL(1ms)"},
	} {
		export(t, strings.Split("NODES=a:1;"+test.variables, ";")...)
		opts := []redlock.Option{redlock.WithLogger(slog.New(slog.DiscardHandler))}
		if test.option != nil {
			opts = append(opts, test.option)
		}
		_, err := redlock.NewFromEnv(opts...)
		require.ErrorIs(t, err, redlock.ErrConfig, test.variables)
		require.ErrorContains(t, err, test.want)
		assert.NotContains(t, err.Error(), "hunter2")
	}
}

func TestOptionsOfNewFromEnvFillGapsAndPrevailForLocks(t *testing.T) {
	export(t, "NODES=a:1", "FAILOVER_GUARD=20s", "TTL=15s", "OUTAGE_TOLERANCE=15s", "WAIT_FOR_GUARD=true", "NODE_TIMEOUT=1s")
	c := node.SetOf(lockerFromEnv(t))
	assert.Equal(t, []time.Duration{15 * time.Second, 15 * time.Second, time.Second}, []time.Duration{c.Lock.TTL, c.Lock.OutageTolerance, c.Node.Timeout})
	assert.True(t, c.Lock.WaitForGuard)

	c = node.SetOf(lockerFromEnv(t, redlock.WithKeyPrefix("code:"), redlock.WithFailoverGuard(20*time.Second),
		redlock.WithTTL(time.Second), redlock.WithOutageTolerance(0), redlock.WithWaitForGuard(false), redlock.WithNodeTimeout(time.Minute)))
	assert.Equal(t, []time.Duration{time.Second, 0, time.Minute}, []time.Duration{c.Lock.TTL, c.Lock.OutageTolerance, c.Node.Timeout})
	assert.False(t, c.Lock.WaitForGuard)
	assert.Equal(t, "code:", c.KeyPrefix)
}

func TestEveryConstructorHasTheSameDefaultTTL(t *testing.T) {
	export(t, "NODES=a:1")
	for _, test := range []struct {
		guard redlock.Option
		want  time.Duration
	}{
		{redlock.WithFailoverDelay(0), redlock.DefaultTTL},
		{redlock.WithoutGuard(), redlock.DefaultTTL},
		{redlock.WithRestartGuard(0), redlock.DefaultTTL},
		{redlock.WithFailoverGuard(time.Minute), redlock.DefaultTTL},
		{redlock.WithRestartGuard(2 * time.Second), 2 * time.Second},
	} {
		l, err := redlock.New([]string{"a:1"}, test.guard)
		require.NoError(t, err)
		assert.Equal(t, test.want, node.SetOf(l).Lock.TTL)
		assert.Equal(t, test.want, node.SetOf(lockerFromEnv(t, test.guard)).Lock.TTL)
		require.NoError(t, l.Close())
	}

	export(t, "NODES=a:1", "FAILOVER_GUARD=1m", "PREVIOUS_NODES=b:1", "PREVIOUS_KEY_PREFIX=", "PREVIOUS_FAILOVER_GUARD=5s")
	assert.Equal(t, 5*time.Second, node.SetOf(lockerFromEnv(t)).Lock.TTL)
}

func TestAMoveByVariablesKeepsTheKeyPrefixAndTheDialerOfOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.Node(0).Set("code:"+job, "a holder", time.Hour)
		export(t, "NODES="+c.Addrs()[1], "PREVIOUS_NODES="+c.Addrs()[0])
		l := lockerFromEnv(t, redlock.WithKeyPrefix("code:"), redlock.WithDialer(c.Dial), redlock.WithLogger(slog.New(slog.DiscardHandler)))
		_, err := l.TryAcquire(t.Context(), job)
		require.ErrorIs(t, err, redlock.ErrTaken)
	})
}

func TestNewFromEnvWarnsEvenWithoutALogger(t *testing.T) {
	export(t, "NODES=a:1", "KEY_PREFX=lock:", "OUTAGE_TOLERANCE=15", "RESTART_GUARD=10s", "TTL=30s")
	var own, fallback strings.Builder
	harness.RedirectDefaultLog(t, slog.NewTextHandler(&fallback, nil))
	lockerFromEnv(t)
	lockerFromEnv(t, redlock.WithLogger(slog.New(slog.NewTextHandler(&own, nil))))
	for _, log := range []string{own.String(), fallback.String()} {
		assert.Regexp(t, `^.*REDLOCK_OUTAGE_TOLERANCE: missing unit.*\n.*unknown variable.*=REDLOCK_KEY_PREFX\n.*REDLOCK_RESTART_GUARD=10s.*REDLOCK_TTL=30s.*\n$`, log)
	}
}

// A stuckWriter passes each line on, and blocks until somebody takes it.
type stuckWriter chan string

func (w stuckWriter) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

func TestAMissingPasswordFileCostsNoConnectionEvenIfTheLoggerBlocks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(path, []byte("secret"), 0o600))
	export(t, "NODES=a:1", "PASSWORD_FILE="+path)
	synctest.Test(t, func(t *testing.T) {
		lines := make(stuckWriter)
		l := lockerFromEnv(t, redlock.WithLogger(slog.New(slog.NewTextHandler(lines, nil))))
		require.NoError(t, os.Remove(path))
		_, password, err := node.SetOf(l).Node.Credentials(t.Context())
		require.NoError(t, err)
		assert.Equal(t, "secret", password)
		assert.Contains(t, <-lines, "REDLOCK_PASSWORD_FILE: cannot read")
	})
}
