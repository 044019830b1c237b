package integration_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// The tests of the page for three servers thus cover deploy/redis.conf too. A copy without a password
// relies on the protected mode, which some images turn off.
func TestTheConfigurationToDeployIsThatOfThePage(t *testing.T) {
	file, err := os.ReadFile("../deploy/redis.conf")
	require.NoError(t, err)
	settings := regexp.MustCompile(`(?m)^[^#\n].*\n`).FindAllString(string(file), -1)
	want := strings.Replace(manual.ServerLines.Text(t), "requirepass PASSWORD\n", "port 6379\nprotected-mode yes\n", 1)
	assert.Equal(t, want, strings.Join(settings, ""))
}

func TestWithTheDurableLinesTheConfigurationToDeployNeedsNoGuard(t *testing.T) {
	t.Parallel()
	file, err := os.ReadFile("../deploy/redis.conf")
	require.NoError(t, err)
	durable := filepath.Join(t.TempDir(), "redis.conf")
	require.NoError(t, os.WriteFile(durable, append(file, manual.DurableLines.Text(t)...), 0o600))

	server, err := servers.For(t).ServerFrom(durable)
	require.NoError(t, err)
	// A healthy node may be slow on a busy machine.
	a, err := admin.New([]string{server.Addr()}, redlock.WithoutGuard(), redlock.WithNodeTimeout(eventually))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, a.Close()) })
	levels, report := findings(t, a)
	require.Equal(t, map[string]string{"uptime": "info"}, levels, "%v", report.Findings)
}
