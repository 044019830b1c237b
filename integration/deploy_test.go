package integration_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/admin"
)

// deploy/redis.conf is started as it stands, but for its address and directory.
func TestTheConfigurationToDeployIsFitForLocks(t *testing.T) {
	t.Parallel()
	server, err := servers.For(t).ServerFrom("../deploy/redis.conf")
	require.NoError(t, err)
	requireFit(t, server.Addr())
}

// requireFit requires that Check finds nothing to improve, but for nodes that have just been started.
func requireFit(t *testing.T, addrs ...string) {
	t.Helper()
	a, err := admin.New(addrs, redlock.WithNodeTimeout(eventually)) // a healthy node may be slow on a busy machine
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, a.Close()) })
	levels, report := findings(t, a)
	require.Equal(t, map[string]string{"uptime": "info"}, levels, "%v", report.Findings)
}
