package repocheck_test

import (
	"go/ast"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// documents returns the paths of all documents.
func documents(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, pattern := range []string{"*.md", "docs/*.md", "examples/*.md"} {
		some, err := filepath.Glob(filepath.Join(root(t), filepath.FromSlash(pattern)))
		require.NoError(t, err)
		all = append(all, some...)
	}
	require.NotEmpty(t, all)
	return all
}

// A guarantee is worth the test behind it, so each test that the documents
// name must be there under that name.
func TestTheTestsThatTheDocumentsNameExist(t *testing.T) {
	declared := make(map[string]bool)
	declaration := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`)
	require.NoError(t, filepath.WalkDir(root(t), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := os.ReadFile(name)
		for _, match := range declaration.FindAllStringSubmatch(string(text), -1) {
			declared[match[1]] = true
		}
		return err
	}))

	named := regexp.MustCompile("`((?:Test|Fuzz|Benchmark)[A-Z]\\w+)`")
	found := 0
	for _, name := range documents(t) {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, match := range named.FindAllStringSubmatch(string(text), -1) {
			found++
			assert.True(t, declared[match[1]], "%s names %s, which is not there", name, match[1])
		}
	}
	require.Greater(t, found, 20, "the documents name hardly any tests")
}

func TestTheLinksInTheDocumentsLeadSomewhere(t *testing.T) {
	link := regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)\s]*))?\)`)
	heading := regexp.MustCompile(`(?m)^#+ (.*)$`)
	unwanted := regexp.MustCompile(`[^\p{L}\p{N}_\- ]`) // in the anchors that GitHub makes of headings
	for _, name := range documents(t) {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, match := range link.FindAllStringSubmatch(string(text), -1) {
			target := name
			if match[1] != "" {
				target = filepath.Join(filepath.Dir(name), filepath.FromSlash(match[1]))
			}
			if strings.Contains(match[1], "://") {
				continue
			}
			_, err := os.Stat(target)
			require.NoError(t, err, name)
			if match[2] == "" {
				continue
			}
			linked, err := os.ReadFile(target)
			require.NoError(t, err)
			var anchors []string
			for _, match := range heading.FindAllStringSubmatch(string(linked), -1) {
				anchors = append(anchors, strings.ReplaceAll(unwanted.ReplaceAllString(strings.ToLower(match[1]), ""), " ", "-"))
			}
			assert.Contains(t, anchors, match[2], "%s links to %s", name, match[0])
		}
	}
}

// An option that the package's page does not name is one that nobody finds.
func TestThePackageCommentNamesEveryOption(t *testing.T) {
	for _, pkg := range []string{"redlock", "redlock/admin"} {
		comment := ""
		var known, missing []string
		for _, s := range sources(t, pkg) {
			if path.Dir(s.path) != pkg {
				continue // another package below it
			}
			comment += s.file.Doc.Text()
			for _, declared := range s.file.Decls {
				f, ok := declared.(*ast.FuncDecl)
				if ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "With") {
					known = append(known, f.Name.Name)
				}
			}
		}
		for _, name := range known {
			if !strings.Contains(comment, "["+name+"]") {
				missing = append(missing, name)
			}
		}
		assert.NotEmpty(t, known, pkg)
		assert.Empty(t, missing, pkg)
	}
}

// A link in a comment that leads nowhere is text in brackets.
func TestTheLinksInCommentsLeadToExportedNames(t *testing.T) {
	link := regexp.MustCompile(`\[\*?((?:[a-z]\w*\.)?[A-Z]\w*(?:\.[A-Z]\w*)?)\]`)
	exported := make(map[string]map[string]bool) // by the package's name
	all := sources(t, "redlock", "pool", "clock", "internal", "adapters/gocron", "adapters/otel", "adapters/prometheus")
	for _, s := range all {
		if exported[s.file.Name.Name] == nil {
			exported[s.file.Name.Name] = make(map[string]bool)
		}
		for _, name := range s.declared() {
			exported[s.file.Name.Name][name] = true
		}
	}
	for _, s := range all {
		for _, comment := range s.file.Comments {
			for _, match := range link.FindAllStringSubmatch(comment.Text(), -1) {
				pkg, name, qualified := strings.Cut(match[1], ".")
				if !qualified || ast.IsExported(pkg) {
					pkg, name = s.file.Name.Name, match[1]
				}
				if names, ours := exported[pkg]; ours {
					assert.True(t, names[name], "%s: %s", s.fset.Position(comment.Pos()), match[0])
				}
			}
		}
	}
}

// declared returns what a file declares: types, functions, values, and behind
// their type methods and fields.
func (s source) declared() []string {
	var names []string
	ast.Inspect(s.file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				name = strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") + "." + name
			}
			names = append(names, name)
			return false
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)
			if of, ok := n.Type.(*ast.StructType); ok {
				for _, field := range of.Fields.List {
					for _, name := range field.Names {
						names = append(names, n.Name.Name+"."+name.Name)
					}
				}
			}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				names = append(names, name.Name)
			}
		}
		return true
	})
	return names
}
