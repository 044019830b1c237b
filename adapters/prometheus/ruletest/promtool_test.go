package ruletest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redquorum/go-redlock/internal/testkit/manual"
)

// The other tests run the expressions. promtool also runs Prometheus's own timing of alerts, and the
// rule that users copy from the manual.
func TestPromtoolAcceptsTheRulesAndSeesThemFire(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		require.NotEqual(t, "true", os.Getenv("TEST_REDLOCK_STRICT"), "CI needs promtool")
		t.Skip("no promtool in PATH (on Debian: apt-get install prometheus)")
	}
	read := func(path string) []byte {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return text
	}
	promtool := exec.CommandContext(t.Context(), "promtool", "test", "rules", "cases.yml")
	promtool.Dir = t.TempDir()
	for name, text := range map[string][]byte{
		"alerts.yml": read("../alerts.yml"),
		"manual.yml": []byte(manual.RuleForSpares.Text(t)),
		"cases.yml":  read("testdata/promtool.yml"),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(promtool.Dir, name), text, 0o600))
	}
	out, err := promtool.CombinedOutput()
	require.NoError(t, err, string(out))
}
