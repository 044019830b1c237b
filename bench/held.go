package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

const aboutHeld = `A process with GOMAXPROCS=1 holds and renews the locks on three nodes, with a TTL of 10 s, and is watched for %v.
Memory is the growth of its live heap. Commands are those of each node, where a renewal counts as four: the script and three
within it. In the last rows the process may run for only that part of every %v, as under the CPU limit of a container.`

// quotaPeriod is the one that Linux has for the CPU limits of containers.
const quotaPeriod = 100 * time.Millisecond

// holdVariable makes this program the holder. Its value is the number of locks, and then the nodes.
const holdVariable = "REDLOCK_BENCH_HOLD"

// heldCase is a row of the table.
type heldCase struct {
	count   int
	percent int // of a core
}

// heldReport is what the holder prints at the end.
type heldReport struct {
	Kept int
	Heap float64 // in bytes
	CPU  time.Duration
}

func manyHeld(ctx context.Context, n *nodes, quick bool, _ logf) (table, error) {
	cases, d := []heldCase{{10_000, 100}, {100_000, 100}, {100_000, 10}, {100_000, 5}}, 2*lockTTL
	if quick {
		cases, d = []heldCase{{1000, 50}}, lockTTL/2
	}
	t := table{title: "Many held locks", about: fmt.Sprintf(aboutHeld, d, quotaPeriod)}
	for _, c := range cases {
		if err := watchHolder(ctx, &t, n.healthy[:3], c, d); err != nil {
			return t, err
		}
	}
	return t, nil
}

// watchHolder lets another process hold locks for d, and adds a row to t.
func watchHolder(ctx context.Context, t *table, addrs []string, c heldCase, d time.Duration) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	holder := exec.CommandContext(ctx, self)
	holder.Env = append(os.Environ(), "GOMAXPROCS=1", fmt.Sprintf("%s=%d %s", holdVariable, c.count, strings.Join(addrs, " ")))
	holder.Stderr = os.Stderr
	input, errIn := holder.StdinPipe()
	output, errOut := holder.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := holder.Start(); err != nil {
		return err
	}
	defer func() {
		_ = input.Close() // It may be closed already.
		err = errors.Join(err, holder.Wait())
	}()
	printed := bufio.NewReader(output)
	if _, err := printed.ReadString('\n'); err != nil {
		return fmt.Errorf("the holder did not get its locks: %w", err)
	}

	before, errBefore := executed(addrs)
	errLimit := limitCPU(holder.Process, c.percent, d)
	after, errAfter := executed(addrs)
	var report heldReport
	if err := errors.Join(errBefore, errLimit, errAfter, input.Close(), json.NewDecoder(printed).Decode(&report)); err != nil {
		return err
	}
	title := fmt.Sprint(c.count, " locks")
	if c.percent < 100 {
		title += fmt.Sprintf(", %d %% of a core", c.percent)
	}
	t.set(title, "memory for each", "%.2f kB", report.Heap/float64(c.count)/1000)
	t.set(title, "CPU used", "%.0f %%", 100*report.CPU.Seconds()/d.Seconds())
	t.set(title, "commands/s", "%.0f", float64(after-before)/d.Seconds()/float64(len(addrs)))
	t.set(title, "kept", "%d", report.Kept)
	return nil
}

// holdMany is the holder. It prints a line when it has the locks, and its report when its input ends.
func holdMany(ctx context.Context, order string) (err error) {
	number, addrs, _ := strings.Cut(order, " ")
	count, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	locker, err := redlock.New(strings.Fields(addrs), redlock.WithTTL(lockTTL), redlock.WithAutoRenew(true), redlock.WithOutageTolerance(time.Minute))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, locker.Close()) }()
	all := make([]*redlock.Lock, count)
	empty := liveHeap()
	if err := forEach(count, func(i int) (err error) {
		all[i], err = locker.Acquire(ctx, fmt.Sprint("held-", os.Getpid(), "-", i))
		return err
	}); err != nil {
		return err
	}
	began := cpuTime()
	fmt.Println("holding")
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		return err
	}
	report := heldReport{CPU: cpuTime() - began}
	for _, k := range all {
		if k.Err() == nil {
			report.Kept++
		}
	}
	report.Heap = liveHeap() - empty
	return errors.Join(json.NewEncoder(os.Stdout).Encode(report), forEach(count, func(i int) error {
		_ = all[i].Release(ctx) // What is lost or unconfirmed ends with its TTL.
		return nil
	}))
}

// forEach calls do for 0 to n-1, from several goroutines.
func forEach(n int, do func(i int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, 16)
	for g := range errs {
		wg.Go(func() {
			for i := g; i < n && errs[g] == nil; i += len(errs) {
				errs[g] = do(i)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// liveHeap returns the least of a few readings, since each includes what was allocated during its collection.
func liveHeap() float64 {
	var readings []float64
	for range 5 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		readings = append(readings, float64(stats.HeapAlloc))
	}
	return quantile(readings, 0)
}
