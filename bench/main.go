// Command bench compares go-redlock with other lock libraries, on the same nodes and in one run: all subjects of a
// row are connected first and then take turns, several short rounds each, so that whatever else the machine does
// meets all of them. It prints a Markdown report, and its progress on standard error.
//
//	go run .                        the rows of docs/benchmarks.md, some minutes
//	go run . -quick                 the same, briefly; the figures are only good to see that it works
//	go run . -rows .                all rows
//	go run . -rows 'pair|hung'      some rows
//	go run . -rows '^one-'          1 and 64 goroutines on one node, in about 35 seconds
//	go run . -list                  what rows there are
//	go run . -docs ../docs          write the default rows to benchmarks.md there
//
// It starts redis-server processes of its own.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
)

// pageRows matches the rows that users decide by, which docs/benchmarks.md shows.
const pageRows = `^(do-.*|way-.*|hung-.*|bad-server|rush|contention-1|tries|stalls|fleet|held)$`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		stop()
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	if order := os.Getenv(holdVariable); order != "" {
		return holdMany(ctx, order)
	}
	quick := flag.Bool("quick", false, "use short rounds")
	pattern := flag.String("rows", pageRows, "run the rows whose key matches this regular expression")
	list := flag.Bool("list", false, "list the rows")
	docs := flag.String("docs", "", "keep the report of the default rows in `directory`")
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}
	rows, err := regexp.Compile(*pattern)
	if err != nil {
		return fmt.Errorf("-rows: %w", err)
	}

	began := time.Now()
	progress := func(format string, args ...any) {
		fmt.Fprintf(os.Stderr, "[%3.0f s] "+format+"\n", append([]any{time.Since(began).Seconds()}, args...)...)
	}
	if *list {
		n := placeholders()
		for _, r := range pairRows(n, true) {
			fmt.Printf("%-16s %s\n", r.key, r.title)
		}
		for _, s := range scenes(n, true) {
			fmt.Printf("%-16s %s\n", s.key, s.title)
		}
		for _, s := range studies {
			fmt.Printf("%-16s %s\n", s.key, s.title)
		}
		return nil
	}

	n, end, err := startNodes(ctx, rows.MatchString(keyClusterPairs) || rows.MatchString(keyClusterCost))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	progress("the nodes are up")

	rep := &report{}
	var others background
	begin := func(key, title string) {
		progress("%s: %s", key, title)
		if !*quick {
			others.sample()
		}
	}
	for _, r := range withRepeats(pairRows(n, *quick)) {
		if !rows.MatchString(r.key) {
			continue
		}
		begin(r.key, r.title)
		results, err := measure(ctx, r, progress)
		if err != nil {
			return fmt.Errorf("%s: %w", r.key, err)
		}
		rep.outcomes = append(rep.outcomes, &outcome{r, results})
	}
	for _, s := range scenes(n, *quick) {
		if !rows.MatchString(s.key) {
			continue
		}
		begin(s.key, s.title)
		figures, err := s.play(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.key, err)
		}
		for _, f := range figures {
			progress("    %s: %s, redsync %s", f.title, f.ours, f.theirs)
		}
		rep.figures = append(rep.figures, figures...)
	}
	for _, s := range studies {
		if !rows.MatchString(s.key) {
			continue
		}
		begin(s.key, s.title)
		t, err := s.run(ctx, n, *quick, progress)
		if err != nil {
			return fmt.Errorf("%s: %w", s.key, err)
		}
		rep.tables = append(rep.tables, t)
	}
	if len(rep.outcomes)+len(rep.figures)+len(rep.tables) == 0 {
		return fmt.Errorf("-rows %q matches no key of -list", *pattern)
	}
	rep.heading = heading(n.healthy[0], began, others.wasIdle(), *quick)
	progress("done")
	fmt.Print(rep.markdown())
	switch {
	case *docs == "":
		return nil
	case *quick || *pattern != pageRows:
		progress("not kept: the page needs the default rows, without -quick")
		return nil
	}
	return replaceReport(filepath.Join(*docs, "benchmarks.md"), rep.markdown())
}

// firstEditedHeading begins the part of benchmarks.md that has other measurements than this program's.
const firstEditedHeading = "\n## Where the time goes\n"

// replaceReport replaces the report at the beginning of a page, and leaves the rest of the page as it is.
func replaceReport(page, report string) error {
	text, err := os.ReadFile(page)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if _, edited, found := strings.Cut(string(text), firstEditedHeading); found {
		report += firstEditedHeading + edited
	}
	return os.WriteFile(page, []byte(report), 0o644)
}

// startNodes returns the nodes, once they grant locks, and what ends them. Redis Clusters take seconds to form, so they
// are started only on demand.
func startNodes(ctx context.Context, sharded bool) (_ *nodes, end func() error, err error) {
	var ends []func() error
	end = func() error {
		var errs []error
		for _, e := range slices.Backward(ends) {
			errs = append(errs, e())
		}
		return errors.Join(errs...)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, end())
		}
	}()
	healthy, err := startCluster(5)
	if err != nil {
		return nil, nil, err
	}
	ends = append(ends, healthy.close)
	n := &nodes{healthy: healthy.addrs, distant: make(map[time.Duration][]string)}
	if n.sick, err = startCluster(5); err != nil {
		return nil, nil, err
	}
	ends = append(ends, n.sick.close)
	n.sharded = placeholders().sharded
	if sharded {
		if n.sharded, err = startSharded(&healthy.lab); err != nil {
			return nil, nil, err
		}
	}

	lists := [][]string{n.healthy[:1], n.healthy, n.sick.addrs[4:], n.sick.addrs}
	if sharded {
		for _, masters := range n.sharded {
			lists = append(lists, masters[:1])
		}
	}
	if err := awaitFirstPauses(ctx, lists...); err != nil {
		return nil, nil, err
	}

	for _, delay := range distances {
		for _, addr := range n.healthy {
			p, err := proxy.Start(addr)
			if err != nil {
				return nil, nil, err
			}
			ends = append(ends, p.Close)
			p.Delay(proxy.Downstream, delay)
			n.distant[delay] = append(n.distant[delay], p.Addr())
		}
	}
	return n, end, nil
}

// heading says what a reader must know to judge the figures.
func heading(node string, began time.Time, idle, quick bool) []string {
	cpu := "unknown CPU"
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		if m := regexp.MustCompile(`(?m)^model name\s*:\s*(.+)$`).FindSubmatch(text); m != nil {
			cpu = string(m[1])
		}
	}
	server := "unknown server"
	if text, err := readInfo(node, "server"); err == nil {
		// Valkey has both: its redis_version is the one that it is compatible with.
		for _, name := range []string{"redis", "valkey"} {
			if version, ok := info.Parse(text)[name+"_version"]; ok {
				server = name + "-server " + version
			}
		}
	}
	versions := []string{runtime.Version(), server}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			for _, known := range []string{"redsync", "redislock", "redigo", "go-redis/v9", "rueidis", "etcd/client/v3"} {
				if strings.Contains(dep.Path, known) && !strings.HasSuffix(dep.Path, "rueidiscompat") {
					versions = append(versions, dep.Path+" "+dep.Version)
				}
			}
		}
	}
	machine := fmt.Sprintf("%s, %d cores, %s/%s", cpu, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH)
	if idle {
		machine += ", otherwise idle"
	}
	how := "`make bench`"
	if quick {
		how = "a quick run, whose figures mean little"
	}
	return []string{
		"# Benchmarks", "",
		"This page compares go-redlock with other lock libraries for Go. Except for its last two sections, it is the output of " + how + ".", "",
		"[The benchmark program](../bench) can also measure clusters, fencing, distant nodes, the hand-over of a lock to a waiter, and etcd.",
		"To print all of its results, run `make bench BENCHFLAGS='-rows .'`.", "",
		"The figures were measured on this date, machine and software:", "",
		"- " + began.UTC().Format(time.DateOnly),
		"- " + machine,
		"- " + strings.Join(versions, ", "), "",
		"All nodes and clients run on one machine, so the figures mostly reflect CPU time, including that of the nodes. Unless a table says",
		"otherwise, there are five nodes, without persistence or network latency. go-redlock is given no options, so it has its default guard.", "",
		"Most times are for a *pair*, which is one attempt to acquire a new name, followed by its release. The libraries take turns in rounds",
		fmt.Sprintf("of %s to %s. Times and ratios are medians over the rounds.", oneNodeRound, usualRound), "",
		"The time of an acquire-and-release pair is the elapsed time divided by the number of pairs completed. It is not a latency: with 64",
		"goroutines, many pairs run at once, so each caller waits longer than the table shows.", "",
		"A *peer* is one of the other libraries, and **the fastest peer in each row is bold**. A ratio in a peer's column compares it with",
		"go-redlock: 2.00× means that the peer takes twice as long.", "",
		"Only the first two tables combine several runs. In the other tables, expect times to vary by a quarter or more from run to run, and",
		"most ratios by up to a fifth.", "",
		"The benchmark makes the garbage collector run after every 4 MB of allocations, as it does in a small program. Frequent collections",
		"work against go-redlock, which allocates more than most of the other libraries. In a program with a larger heap, the ratios for 64",
		"goroutines shift by about a tenth in go-redlock's favour.", "",
		fmt.Sprintf(`The Redis clients have a timeout of %s, and the locks have a TTL of %s. A column such as "redsync, redigo" names a lock library`,
			nodeTimeout, lockTTL),
		fmt.Sprintf("and the Redis client on which it runs. The pools of redigo keep up to %d idle connections. With *fail-fast*, redsync returns as",
			idleConns),
		"soon as a quorum has replied, as go-redlock does.", "",
		aboutRueidis, "",
		"All other settings are the libraries' defaults. If a table says that a node is some time *away*, the node is behind a proxy that",
		"adds that time to each round trip.",
	}
}
