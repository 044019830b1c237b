package repocheck_test

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A reader who opens redlock should find the algorithm, not scripts.
func TestTheLuaIsInOnePlace(t *testing.T) {
	const home = "internal/scripts/lua"
	top := root(t)
	var found []string
	for _, dir := range []string{"redlock", "pool", "clock", "internal"} {
		err := filepath.WalkDir(filepath.Join(top, dir), func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".lua") {
				relative, _ := filepath.Rel(top, filepath.Dir(path)) // path is below top
				found = append(found, filepath.ToSlash(relative))
			}
			return err
		})
		require.NoError(t, err)
	}
	assert.Equal(t, []string{home}, slices.Compact(found))
}
