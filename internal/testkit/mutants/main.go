// Command mutants proves that the tests can fail. Each patch beside it puts one
// bug into the library: one that some lock library had, or could have. It
// applies them one after another to a copy of the work tree, runs the tests
// there, and demands that something turns red.
//
//	go run ./internal/testkit/mutants
//	go run ./internal/testkit/mutants -run 'renew|refill' -packages ./internal/testkit/sim
//
// A mutant that survives is a check that is missing. A run of all mutants keeps
// its table in caught.md, and the next run begins with the test that the
// table names.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/seeds"
)

// The packages whose tests are run, after those of the package that has the
// bug.
const fast = "./clock ./internal/token ./internal/scripts ./internal/decide/connpolicy ./internal/decide/job ./internal/decide/topology ./internal/testkit/sim ./pool ./redlock " +
	"./redlock/admin ./redlock/semaphore ./internal/node ./cmd/redlock ./adapters/gocron ./adapters/redsync ./adapters/goredis"

// tries is how often the tests must be red without any mutant to stop the hunt.
const tries = 3

// testTimeout is how long one package's tests may take; a bug can make them wait
// for ever.
const testTimeout = 5 * time.Minute

func main() {
	run := flag.String("run", "", "only the mutants whose names match this regular expression")
	sample := flag.Int("sample", 0, "only so many of them, by chance")
	packages := flag.String("packages", fast, "the packages whose tests are run, until one is red")
	trust := flag.Bool("trust", false, "do not see first whether the tests are green without a mutant")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := hunt(ctx, *run, *sample, strings.Fields(*packages), *trust); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

// hunt looks for mutants that survive.
func hunt(ctx context.Context, run string, sample int, packages []string, trust bool) error {
	wanted, err := regexp.Compile(run)
	if err != nil {
		return err
	}
	tree, err := root(ctx)
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch) //nolint:errcheck // a directory of temporary files
	if err := copyTree(ctx, tree, scratch); err != nil {
		return err
	}

	all, err := mutants(scratch)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(all), func(m mutant) bool { return !wanted.MatchString(m.name) })
	if len(chosen) == 0 {
		return fmt.Errorf("no mutant matches %q", run)
	}
	var stale error
	for _, m := range chosen {
		stale = errors.Join(stale, m.check(ctx, scratch))
	}
	if stale != nil {
		return stale
	}
	if sample > 0 {
		seeds.Rand().Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
		chosen = chosen[:min(sample, len(chosen))]
	}

	fmt.Printf("%-42s %8s  %s\n", "mutant", "seconds", "caught by")
	if !trust {
		if err := requireGreen(ctx, scratch, packages); err != nil {
			return err
		}
	}
	path := filepath.Join(tree, "internal", "testkit", "mutants", "caught.md")
	known := readTable(path)
	var rows []row
	var survivors []string
	for _, m := range chosen {
		if err := m.apply(ctx, scratch); err != nil {
			return err
		}
		began := time.Now()
		red, text := known[m.name].firstRed(ctx, scratch)
		if red == "" {
			red, text = firstRed(ctx, scratch, m.first(packages))
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		switch {
		case strings.Contains(text, "[build failed]"), strings.Contains(text, "[setup failed]"):
			survivors = append(survivors, m.name)
			red = "NOTHING, it does not compile: " + beginning(text)
		case red == "":
			survivors = append(survivors, m.name)
			red = "NOTHING: " + m.title()
		}
		fmt.Printf("%-42s %8.1f  %s\n", m.name, time.Since(began).Seconds(), red)
		rows = append(rows, row{m, red})
		if err := m.revert(ctx, scratch); err != nil {
			return err
		}
	}
	if len(chosen) == len(all) {
		if err := writeTable(path, rows); err != nil {
			return err
		}
	}
	if len(survivors) > 0 {
		return fmt.Errorf("%d of %d mutants survive: %s", len(survivors), len(chosen), strings.Join(survivors, ", "))
	}
	fmt.Printf("all %d mutants are caught\n", len(chosen))
	return nil
}

// requireGreen returns an error if the tests are red without any mutant: what is
// red would seem to catch every one. A test that is red by chance is named, and
// does not end a hunt of many minutes.
func requireGreen(ctx context.Context, dir string, packages []string) error {
	for try := 1; ; try++ {
		began := time.Now()
		red, text := firstRed(ctx, dir, packages)
		if red == "" {
			fmt.Printf("%-42s %8.1f  %s\n", "(none)", time.Since(began).Seconds(), "nothing")
			return ctx.Err()
		}
		if try == tries {
			return fmt.Errorf("red without any mutant: %s\n%s", red, beginning(text))
		}
		fmt.Printf("%-42s %8.1f  %s, so once more\n", "(none)", time.Since(began).Seconds(), red)
	}
}

// firstRed returns the first test that fails, and what was printed.
func firstRed(ctx context.Context, dir string, packages []string) (red, text string) {
	for _, pkg := range packages {
		if red, text = test(ctx, dir, pkg, ""); red != "" {
			return red, text
		}
	}
	return "", ""
}

// test runs the tests of a package whose names match, and returns the first that
// fails.
func test(ctx context.Context, dir, pkg, run string) (red, text string) {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-failfast", "-vet=off", "-timeout", testTimeout.String(), "-run", run, ".")
	cmd.Dir = filepath.Join(dir, pkg)          // It may be a module of its own.
	cmd.Env = append(os.Environ(), "GOGC=400") // as the Makefile does
	out, err := cmd.CombinedOutput()
	if err == nil {
		return "", ""
	}
	return pkg + ": " + culprit(string(out)), string(out)
}

// beginning is enough of the output of go test to see what is wrong: of tests
// that hang it shows every goroutine.
func beginning(text string) string { return text[:min(len(text), 2000)] }

var (
	failure = regexp.MustCompile(`(?m)^--- FAIL: (\w+)`)
	running = regexp.MustCompile(`(?m)^\t+(Test\w+)\S* \(`)
	fatal   = regexp.MustCompile(`(?m)^(?:panic|fatal error): (.*)`)
)

// culprit returns the test that turned red, as the output of go test shows it.
func culprit(out string) string {
	if m := failure.FindStringSubmatch(out); m != nil {
		return m[1]
	}
	m := fatal.FindStringSubmatch(out)
	if m == nil {
		return "something"
	}
	if name := running.FindStringSubmatch(out); name != nil {
		return name[1] + " (" + m[1] + ")"
	}
	return m[1]
}

// root returns the top directory of this module.
func root(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOMOD").Output()
	if err != nil {
		return "", err
	}
	return filepath.Dir(strings.TrimSpace(string(out))), nil
}

// copyTree copies the work tree: what is committed, changed and new.
func copyTree(ctx context.Context, tree, to string) error {
	list := exec.CommandContext(ctx, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	list.Dir = tree
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("git ls-files: %w", err)
	}
	for path := range strings.SplitSeq(strings.TrimRight(string(out), "\x00"), "\x00") {
		text, err := os.ReadFile(filepath.Join(tree, path))
		if os.IsNotExist(err) {
			continue // deleted, not committed yet
		}
		if err != nil {
			return err
		}
		target := filepath.Join(to, path)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(target, text, 0o644); err != nil {
			return err
		}
	}
	return nil
}
