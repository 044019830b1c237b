// Command bench compares go-redlock with other lock libraries, on the same nodes and in one run: all subjects of a
// row are connected first and then take turns, several short rounds each, so that whatever else the machine does
// meets all of them. It prints a Markdown report, and its progress on standard error.
//
//	go run .                        the whole comparison, some minutes
//	go run . -quick                 the same, seconds; the figures are only good to see that it works
//	go run . -rows 'pair|hung'      some rows
//	go run . -list                  what rows there are
//	go run . -docs ../docs          keep a whole run in benchmarks.md and benchmarks.svg there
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

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/info"
	"github.com/redquorum/go-redlock/internal/testkit/proxy"
)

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
	quick := flag.Bool("quick", false, "take seconds")
	pattern := flag.String("rows", "", "run the rows whose key matches this regular expression")
	list := flag.Bool("list", false, "list the rows")
	docs := flag.String("docs", "", "keep the report of a whole run in `directory`")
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
		n := &nodes{healthy: make([]string, 5), sick: &cluster{addrs: make([]string, 5)}}
		for _, r := range pairRows(n, true) {
			fmt.Printf("%-16s %s\n", r.key, r.title)
		}
		for _, s := range scenes(n, true) {
			fmt.Printf("%-16s %s\n", s.key, s.title)
		}
		fmt.Printf("%-16s %s\n", contention, "many clients, one lock")
		return nil
	}

	n, end, err := startNodes()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, end()) }()
	progress("the nodes are up")

	rep := &report{}
	load := loadAverage()
	for _, r := range pairRows(n, *quick) {
		if !rows.MatchString(r.key) {
			continue
		}
		progress("%s: %s", r.key, r.title)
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
		progress("%s: %s", s.key, s.title)
		figures, err := s.play(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.key, err)
		}
		for _, f := range figures {
			progress("    %s: %s, redsync %s", f.title, f.ours, f.theirs)
		}
		rep.figures = append(rep.figures, figures...)
	}
	if rows.MatchString(contention) {
		progress("%s: many clients, one lock", contention)
		if rep.contests, err = contests(ctx, n, *quick, progress); err != nil {
			return err
		}
	}
	if len(rep.outcomes)+len(rep.figures)+len(rep.contests) == 0 {
		return fmt.Errorf("-rows %q matches no key of -list", *pattern)
	}
	rep.heading = heading(n.healthy[0], load, began, *quick)
	progress("done")
	fmt.Print(rep.markdown())
	switch {
	case *docs == "":
		return nil
	case *quick || *pattern != "":
		progress("not kept: only a whole run is")
		return nil
	}
	return errors.Join(
		os.WriteFile(filepath.Join(*docs, "benchmarks.md"), []byte(rep.markdown()), 0o644),
		os.WriteFile(filepath.Join(*docs, "benchmarks.svg"), []byte(rep.svg()), 0o644),
	)
}

// startNodes returns the nodes and what ends them.
func startNodes() (_ *nodes, end func() error, err error) {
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
	if n.sharded, err = startSharded(&healthy.lab); err != nil {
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
func heading(node, load string, began time.Time, quick bool) []string {
	cpu := "unknown CPU"
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		if m := regexp.MustCompile(`(?m)^model name\s*:\s*(.+)$`).FindSubmatch(text); m != nil {
			cpu = string(m[1])
		}
	}
	server := "unknown server"
	if text, err := redis.String(command(node, "INFO", "server")); err == nil {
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
			for _, known := range []string{"redsync", "redislock", "redigo", "go-redis/v9", "rueidis"} {
				if strings.Contains(dep.Path, known) {
					versions = append(versions, dep.Path+" "+dep.Version)
				}
			}
		}
	}
	how := "`make bench`"
	if quick {
		how = "a quick run, whose figures mean little"
	}
	return []string{
		"# Benchmarks", "",
		"The last whole run of the comparison in [bench/](../bench). Written by " + how + "; do not edit.", "",
		"![time per pair, compared with go-redlock](benchmarks.svg)", "",
		fmt.Sprintf("- %s, took %s", began.UTC().Format("2006-01-02 15:04 UTC"), time.Since(began).Round(time.Second)),
		fmt.Sprintf("- %s, %d cores, %s/%s; load average %s at the start, %s at the end", cpu, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH,
			load, loadAverage()),
		"- " + strings.Join(versions, ", "), "",
		"All nodes and clients run on this machine. Unless a row says otherwise there is no network latency, so the figures mostly show CPU",
		"time, including the nodes'.",
		"There are five nodes unless a row says otherwise. A time is a round's duration divided by its acquire-release pairs; with 64 goroutines,",
		"the latency of each pair is higher. Times are medians of several short rounds, in which the subjects take turns. Ratios",
		"compare with the first subject of the case: more than 1 is slower. A ratio is the median over the rounds, so it can differ from the",
		"ratio of the times shown.",
		"",
		"- Every pair uses a new name (except for the floor), and makes one attempt: `TryAcquire`, `TryLockContext`, `Obtain`.",
		fmt.Sprintf("- %d of the allocations are the benchmark's own.", ownAllocs),
		fmt.Sprintf("- All clients have a timeout of %s and locks with a TTL of %s. redigo pools keep up to %d idle connections. Everything else is default.", nodeTimeout, lockTTL, idleConns),
		"- *redislock* and *rueidislock* use one node, and have no quorum.",
		"- The *floor* sends the same commands without the library: one loop writes those of all goroutines to one connection for each node, and counts",
		"  the replies.",
		"- A *hung* node accepts connections and never replies. A node that is *away* is behind a proxy that makes each round trip",
		"  longer by that time.",
		"- *Processes* in the second table are separate clients in one process.",
		"- Where clients wait, redsync has its default delays, but no limit. A redsync client that releases a lock and acquires it again at once usually",
		"  wins, because the others sleep. With go-redlock, clients take turns.",
	}
}

func loadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	return strings.Join(strings.Fields(string(text))[:1], " ")
}
