package ruletest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// The other tests run the expressions. promtool also runs Prometheus's own timing of alerts, and the
// rule that users copy from the manual.
func TestPromtoolAcceptsTheRulesAndSeesThemFire(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		require.NotEqual(t, "true", os.Getenv("REDLOCK_TEST_STRICT"), "CI needs promtool")
		t.Skip("no promtool in PATH (on Debian: apt-get install prometheus)")
	}
	read := func(path string) []byte {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return text
	}
	documented := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(read("../../../docs/alerts.md"))
	require.NotNil(t, documented)
	promtool := exec.CommandContext(t.Context(), "promtool", "test", "rules", "cases.yml")
	promtool.Dir = t.TempDir()
	for name, text := range map[string][]byte{
		"alerts.yml": read("../alerts.yml"),
		"manual.yml": documented[1],
		"cases.yml":  read("testdata/promtool.yml"),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(promtool.Dir, name), text, 0o600))
	}
	out, err := promtool.CombinedOutput()
	require.NoError(t, err, string(out))
}
