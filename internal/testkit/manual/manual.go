// Package manual gives tests the parts of the manual that they run or check.
//
// A [Section], [Table], [Snippet] or [Passage] can only be declared in parts.go, and a quick test looks each one
// up. So "make test" reports a missing part, even if only a test on real servers needs it. Parts are
// found by their headings and their code, so that sentences can be reworded.
package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A Page is the path of a document, from the root of the repository.
type Page string

// Text returns the page, in which the code blocks of lists begin their lines, as the others do.
func (p Page) Text(tb testing.TB) string {
	tb.Helper()
	text, err := os.ReadFile(filepath.Join(root(tb), filepath.FromSlash(string(p))))
	require.NoError(tb, err)

	inList := regexp.MustCompile("(?ms)^ +```.*?```")
	indentation := regexp.MustCompile(`(?m)^ +`)
	return inList.ReplaceAllStringFunc(string(text), func(block string) string { return indentation.ReplaceAllString(block, "") })
}

// root returns the root of the repository. A test runs in its package's directory, in any of the modules.
func root(tb testing.TB) string {
	tb.Helper()
	dir, err := os.Getwd()
	require.NoError(tb, err)

	for {
		if _, err := os.Stat(filepath.Join(dir, "CONTRIBUTING.md")); err == nil {
			return dir
		}
		require.NotEqual(tb, dir, filepath.Dir(dir), "the test runs outside the repository")
		dir = filepath.Dir(dir)
	}
}

// CodeBlock matches a fenced block. Its groups are the language and the code.
var CodeBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```")

// A Section is the text between a heading and the next one.
type Section struct {
	page      Page
	heading   string
	languages []string // Tests need one code block for each entry.
}

// Text returns the section without its heading.
func (s Section) Text(tb testing.TB) string {
	tb.Helper()
	_, text, found := strings.Cut(s.page.Text(tb), "# "+s.heading+"\n")
	require.True(tb, found, "tests need the section %q of %s; if it has moved, correct manual/parts.go", s.heading, s.page)

	text, _, _ = strings.Cut(text, "\n##") // A single # begins a comment in a code block.
	return text
}

// Blocks returns the section's code blocks by their language.
func (s Section) Blocks(tb testing.TB) map[string][]string {
	tb.Helper()
	blocks := make(map[string][]string)
	for _, match := range CodeBlock.FindAllStringSubmatch(s.Text(tb), -1) {
		blocks[match[1]] = append(blocks[match[1]], match[2])
	}
	return blocks
}

// A Table is the first table of a section.
type Table struct{ section Section }

// Rows returns its cells, without its head.
func (t Table) Rows(tb testing.TB) (rows [][]string) {
	tb.Helper()
	s := t.section
	body := regexp.MustCompile(`(?m)^\|-[-:|]+\n((?:\|.*\n)+)`).FindStringSubmatch(s.Text(tb))
	require.NotNil(tb, body, "tests need a table in the section %q of %s", s.heading, s.page)

	for line := range strings.Lines(body[1]) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return rows
}

// A Snippet is the first code block of a page that contains some code.
type Snippet struct {
	page Page
	code string
}

// Text returns the whole block.
func (s Snippet) Text(tb testing.TB) string {
	tb.Helper()
	for _, block := range CodeBlock.FindAllStringSubmatch(s.page.Text(tb), -1) {
		if strings.Contains(block[2], s.code) {
			return block[2]
		}
	}
	tb.Fatalf("tests need a code block with %q in %s; if it has moved, correct manual/parts.go", s.code, s.page)
	return ""
}

// A Passage is any other part, such as inline code or a list. It is the group of a pattern's first match on a page.
type Passage struct {
	page    Page
	pattern string
}

// Text returns that group.
func (p Passage) Text(tb testing.TB) string {
	tb.Helper()
	match := regexp.MustCompile(p.pattern).FindStringSubmatch(p.page.Text(tb))
	require.NotNil(tb, match, "tests need a match of %s in %s; if it has moved, correct manual/parts.go", p.pattern, p.page)
	return match[1]
}
