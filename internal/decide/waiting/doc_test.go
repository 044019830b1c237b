package waiting_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEachRuleHasScenariosAndNamesFilesThatExist(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	require.NoError(t, err)

	descriptions := regexp.MustCompile(`//  \d+\. `).Split(string(doc), -1)[1:]
	scenarios, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	assert.Len(t, descriptions, len(scenarios))

	for _, description := range descriptions {
		rule, _, _ := strings.Cut(description, ":")
		assert.FileExists(t, filepath.Join("testdata", rule+".txt"))
		assert.Contains(t, description, "Files:", rule)
	}

	shortFor := map[string]string{"queue": "redlock/internal/queue", "lua": "internal/scripts/lua"}
	for _, file := range regexp.MustCompile(`[\w/]+/\w+\.(go|lua)`).FindAllString(string(doc), -1) {
		dir, name := filepath.Dir(file), filepath.Base(file)
		if long, isShort := shortFor[dir]; isShort {
			dir = long
		}
		assert.FileExists(t, filepath.Join("../../..", dir, name))
	}
}
