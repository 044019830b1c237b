package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// A row is what became of a mutant.
type row struct {
	mutant
	red string // the test that caught it
}

// A catcher is a test that has caught a mutant before.
type catcher struct{ pkg, test string }

var rows = regexp.MustCompile("(?m)^\\| `(\\S+)` \\| .* \\| (\\./\\S+): (\\w+)")

// readTable returns the catchers of the last run, by the name of the mutant;
// none if nothing was kept.
func readTable(path string) map[string]catcher {
	text, _ := os.ReadFile(path) // without it the hunt takes longer
	known := make(map[string]catcher)
	for _, m := range rows.FindAllStringSubmatch(string(text), -1) {
		known[m[1]] = catcher{m[2], m[3]}
	}
	return known
}

// firstRed runs the test, if there is one.
func (c catcher) firstRed(ctx context.Context, dir string) (red, text string) {
	if c.test == "" {
		return "", ""
	}
	return test(ctx, dir, c.pkg, "^"+c.test+"$")
}

func writeTable(path string, rows []row) error {
	var b strings.Builder
	b.WriteString("# Deliberate bugs\n\nThe last run of `make mutants`: each bug was put into a copy of the library, and this test failed.\n" +
		"The patches are in `internal/testkit/mutants`.\n\n| mutant | bug | caught by |\n|---|---|---|\n")
	for _, r := range rows {
		red, _, _ := strings.Cut(r.red, "\n")
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", r.name, strings.ReplaceAll(r.title(), "|", `\|`), red)
	}
	return os.WriteFile(path, []byte(b.String()), 0o644) //nolint:gosec // a document
}
