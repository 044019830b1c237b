package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A mutant is a patch with one bug. What stands before the diff says what the
// bug is, what it breaks, and where it was met.
type mutant struct {
	name string
	path string
	text string
}

// mutants returns the patches of a work tree.
func mutants(tree string) ([]mutant, error) {
	paths, err := fs.Glob(os.DirFS(tree), "internal/testkit/mutants/*.patch")
	if err != nil {
		return nil, err
	}
	var all []mutant
	for _, path := range paths {
		path = filepath.Join(tree, path)
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		all = append(all, mutant{strings.TrimSuffix(filepath.Base(path), ".patch"), path, string(text)})
	}
	return all, nil
}

// title is the first line: the bug.
func (m mutant) title() string {
	line, _, _ := strings.Cut(m.text, "\n")
	return line
}

// header is what stands before the diff.
func (m mutant) header() string {
	header, _, _ := strings.Cut(m.text, "\n--- ")
	return strings.TrimSpace(header)
}

// first returns the packages, those that have the bug first.
func (m mutant) first(packages []string) []string {
	has := func(pkg string) bool { return strings.Contains(m.text, "\n--- a/"+strings.TrimPrefix(pkg, "./")+"/") }
	sorted := slices.Clone(packages)
	slices.SortStableFunc(sorted, func(a, b string) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return -1
		}
		return 1
	})
	return sorted
}

func (m mutant) apply(ctx context.Context, dir string) error  { return m.git(ctx, dir) }
func (m mutant) revert(ctx context.Context, dir string) error { return m.git(ctx, dir, "--reverse") }

var oneSidedHunk = regexp.MustCompile(`(?m)^@@ [^@]*,0 `)

// check returns an error if the patch lacks its explanation, cannot be reverted, or does not apply to a
// work tree, which it does not change.
func (m mutant) check(ctx context.Context, dir string) error {
	if !strings.Contains(m.header(), "\n") {
		return fmt.Errorf("%s: want the bug in one line, and then what it breaks", m.name)
	}
	if oneSidedHunk.MatchString(m.text) { // Git would put the line back at its old number, which may be anywhere by now.
		return fmt.Errorf("%s: want a line that is replaced, and not only deleted or added", m.name)
	}
	return m.git(ctx, dir, "--check")
}

func (m mutant) git(ctx context.Context, dir string, args ...string) error {
	cmd := exec.CommandContext(ctx, "git", append(append([]string{"apply", "--unidiff-zero"}, args...), m.path)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", m.name, err, out)
	}
	return nil
}
