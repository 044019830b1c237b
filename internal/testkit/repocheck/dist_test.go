//go:build unix

package repocheck_test

import (
	"debug/buildinfo"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnArchiveOfTheCommandHasTheLicenceOfEachModuleInIt(t *testing.T) {
	if testing.Short() {
		t.Skip("it compiles the command and the standard library with other flags")
	}
	t.Parallel()
	run := func(program string, args ...string) {
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	dist, unpacked := t.TempDir(), t.TempDir()
	name := "redlock-" + runtime.GOOS + "-" + runtime.GOARCH
	run(filepath.Join(root(t), ".ci", "dist"), dist, runtime.GOOS+"/"+runtime.GOARCH)
	run("tar", "-C", unpacked, "-xzf", filepath.Join(dist, name+".tar.gz"))

	top := filepath.Join(unpacked, name)
	built, err := buildinfo.ReadFile(filepath.Join(top, "redlock"))
	require.NoError(t, err)
	require.NotEmpty(t, built.Deps)
	for _, dep := range built.Deps {
		assert.FileExists(t, filepath.Join(top, "licenses", dep.Path+"@"+dep.Version, "LICENSE"))
	}
	assert.FileExists(t, filepath.Join(top, "LICENSE"))
}
