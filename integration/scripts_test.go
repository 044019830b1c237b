package integration_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/integration/nodes"
)

// The scripts' tests start a local server themselves, but cannot start a container.
func TestTheScriptsDoTheSameOnARealServer(t *testing.T) {
	t.Parallel()
	kind := nodes.Backend(t)
	if kind != nodes.Container {
		t.Skip("the nodes are not containers")
	}
	test := exec.CommandContext(t.Context(), "go", "test", "-count=1", "./internal/scripts")
	test.Dir = ".."
	test.Env = append(os.Environ(), "TEST_REDLOCK_SCRIPTS_NODE="+nodes.Start(t, 1).Node(0).Addr())
	out, err := test.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
