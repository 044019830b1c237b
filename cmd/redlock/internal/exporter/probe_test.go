package exporter_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/cmd/redlock/internal/exporter"
	"github.com/redquorum/go-redlock/internal/testkit/harness"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

const (
	guard         = 10 * time.Second
	failoverPause = 18 * time.Second // guard + 8 s
	// noticed is the time between two probes, plus the half second that a check takes.
	noticed = 2600 * time.Millisecond
)

// serve runs an exporter until the test ends. It lists only once, so that all later commands
// belong to probes and checks.
func serve(t *testing.T, c *redlocktest.Cluster, addrs []string, opts ...redlock.Option) pipes {
	t.Helper()
	locker, err := redlock.New(addrs, append(opts, redlock.WithDialer(c.Dial))...)
	require.NoError(t, err)
	listener, ended := make(pipes), make(chan error)
	go func(ctx context.Context) {
		ended <- exporter.Serve(ctx, listener, locker, "", time.Hour, io.Discard)
	}(t.Context())
	t.Cleanup(func() {
		require.NoError(t, <-ended)
		require.NoError(t, locker.Close())
	})
	return listener
}

// pauseOf returns the value of redlock_node_pause_seconds for the node with the address.
func (p pipes) pauseOf(t *testing.T, addr string) time.Duration {
	t.Helper()
	conn := p.get(t, "/metrics")
	defer conn.Close()
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(t, err)
	body := response.Body
	defer body.Close()
	text, err := io.ReadAll(body)
	require.NoError(t, err)
	match := regexp.MustCompile(`redlock_node_pause_seconds{node="` + regexp.QuoteMeta(addr) + `.*"} (\d+)`).FindSubmatch(text)
	require.NotNil(t, match, "%s", text)
	seconds, err := strconv.Atoi(string(match[1]))
	require.NoError(t, err)
	return time.Duration(seconds) * time.Second
}

func TestAPauseThatBeginsBetweenTwoChecksIsShownWithinSeconds(t *testing.T) {
	restart, failOver := (*redlocktest.Node).RestartEmpty, (*redlocktest.Node).FailOver
	flush := func(n *redlocktest.Node) error {
		for _, key := range n.Keys() {
			n.Delete(key)
		}
		return nil
	}
	for name, test := range map[string]struct {
		guard    redlock.Option
		accident func(*redlocktest.Node) error
		pause    time.Duration
	}{
		"restart guard, restart":   {redlock.WithRestartGuard(guard), restart, failoverPause},
		"failover guard, restart":  {redlock.WithFailoverGuard(guard), restart, failoverPause},
		"failover guard, failover": {redlock.WithFailoverGuard(guard), failOver, failoverPause + 20*time.Second},
		"failover guard, flush":    {redlock.WithFailoverGuard(guard), flush, failoverPause},
	} {
		for _, setup := range []string{"one list", "previous list", "previous guard"} {
			t.Run(fmt.Sprint(name, ", ", setup), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := harness.NewCluster(t, 2)
					addrs, opts := c.Addrs()[:1], []redlock.Option{redlock.WithTTL(guard), test.guard}
					if setup != "one list" { // Only the previous Locker has the guard.
						previous, err := redlock.New(addrs, append(opts, redlock.WithDialer(c.Dial))...)
						require.NoError(t, err)
						defer previous.Close()
						opts = []redlock.Option{redlock.WithTTL(guard), redlock.WithoutGuard(), redlock.WithPrevious(previous)}
					}
					if setup == "previous list" {
						addrs, opts = c.Addrs()[1:], append(opts, redlock.WithKeyPrefix("new:"))
					}
					x, addr := serve(t, c, addrs, opts...), c.Node(0).Addr()
					client, err := redlock.New([]string{addr}, test.guard, redlock.WithDialer(c.Dial))
					require.NoError(t, err)
					defer client.Close()
					time.Sleep(20 * time.Second)
					require.Zero(t, x.pauseOf(t, addr), "the first pause has ended")

					// The second accident begins the pause again while it is under way.
					for range 2 {
						require.NoError(t, test.accident(c.Node(0)))
						synctest.Wait()
						_, err := client.TryAcquire(t.Context(), "begins the pause")
						require.ErrorIs(t, err, redlock.ErrNoQuorum)
						time.Sleep(noticed)
						require.GreaterOrEqual(t, x.pauseOf(t, addr), test.pause-noticed)
						time.Sleep(3 * time.Second)
					}
					time.Sleep(test.pause)
					require.Zero(t, x.pauseOf(t, addr))
				})
			})
		}
	}
}

func TestProbesCauseOneCheckForEachPauseAndSetNoKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		serve(t, c, c.Addrs(), redlock.WithTTL(guard), redlock.WithFailoverGuard(guard))
		n := c.Node(0)
		time.Sleep(time.Second)
		harness.Warm(t, harness.ColdLocker(t, c, redlock.WithFailoverGuard(guard)))

		// Only a check subscribes.
		time.Sleep(16 * time.Second)
		assert.Equal(t, 2, n.CountOf("SUBSCRIBE"), "the first check, and one for the pause")

		time.Sleep(5 * time.Second)
		checks := n.CountOf("SUBSCRIBE")
		time.Sleep(10 * time.Second)
		assert.Equal(t, checks, n.CountOf("SUBSCRIBE"))
		assert.Equal(t, []string{"redlock:guard:"}, n.Keys())
	})
}

func TestTheExporterShowsAPauseOfTheDefaultGuardButBeginsNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		x, n := serve(t, c, c.Addrs()), c.Node(0)
		require.NoError(t, n.RestartEmpty())
		time.Sleep(time.Minute + 3*time.Second)
		require.Zero(t, x.pauseOf(t, n.Addr()))
		_, _, begun := n.Get("redlock:guard:")
		require.False(t, begun)

		client, err := redlock.New(c.Addrs(), redlock.WithDialer(c.Dial))
		require.NoError(t, err)
		defer client.Close()
		_, err = client.TryAcquire(t.Context(), "job")
		require.ErrorIs(t, err, redlock.ErrNoQuorum)

		time.Sleep(noticed)
		assert.GreaterOrEqual(t, x.pauseOf(t, n.Addr()), 18*time.Second-noticed)
		time.Sleep(18 * time.Second)
		assert.Zero(t, x.pauseOf(t, n.Addr()))
	})
}

func TestANodeWithoutAGuardIsNotProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewCluster(t, 1)
		serve(t, c, c.Addrs(), redlock.WithoutGuard())
		time.Sleep(time.Second)
		commands := c.Node(0).Commands()
		time.Sleep(5 * admin.DefaultInterval)
		assert.Equal(t, commands, c.Node(0).Commands())
	})
}

func TestThePageSaysWhereToGetANameThatIsSafeToPaste(t *testing.T) {
	w := httptest.NewRecorder()
	exporter.NewBoard().Handler(false).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	assert.Contains(t, w.Body.String(), "not quoted for the shell: copy NAME from <code>redlock list</code>")
}
