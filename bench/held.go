package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redquorum/go-redlock/redlock"
)

const aboutHeld = `This table shows what it costs to keep many locks held. One process with GOMAXPROCS=1 holds all the locks, which have a TTL of 10 s,
and renews them for %v. Rows that name no library are for go-redlock. redsync runs on rueidis, with one goroutine for each lock.
Each goroutine starts at a random time, and extends its lock after each third of the TTL. go-redlock needs no goroutine for a lock
from ` + "`Acquire`" + `. In the row with ` + "`Do`" + `, each lock has that of its caller.

"Memory for each" is the growth of the live heap and the stacks, divided by the number of locks. CPU time is a percentage of one
core, and that of the nodes is summed over all of them. "Kept" counts the locks that were still held at the end.`

// holdVariable makes this program the holder. Its value is a [heldCase] in JSON.
const holdVariable = "BENCH_REDLOCK_HOLD"

// heldCase is a row of the table.
type heldCase struct {
	Nodes   []string
	Count   int
	Redsync bool
	InDo    bool
}

// heldReport is what the holder prints at the end.
type heldReport struct {
	Kept int
	Heap float64 // in bytes
	CPU  time.Duration
}

func manyHeld(ctx context.Context, n *nodes, quick bool, _ logf) (table, error) {
	one, three := n.healthy[:1], n.healthy[:3]
	cases := []heldCase{
		{Nodes: one, Count: 10_000},
		{Nodes: one, Count: 10_000, InDo: true},
		{Nodes: one, Count: 10_000, Redsync: true},
		{Nodes: three, Count: 10_000},
		{Nodes: three, Count: 10_000, Redsync: true},
		{Nodes: three, Count: 100_000},
	}
	d := 2 * lockTTL
	if quick {
		cases, d = []heldCase{{Nodes: one, Count: 1000}, {Nodes: one, Count: 1000, InDo: true}, {Nodes: one, Count: 1000, Redsync: true}}, lockTTL/2
	}
	t := table{title: "Many held locks", about: fmt.Sprintf(aboutHeld, d)}
	for _, c := range cases {
		if err := watchHolder(ctx, &t, c, d); err != nil {
			return t, err
		}
	}
	return t, nil
}

// watchHolder lets another process hold locks for d, and adds a row to t.
func watchHolder(ctx context.Context, t *table, c heldCase, d time.Duration) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	order, err := json.Marshal(c)
	if err != nil {
		return err
	}
	holder := exec.CommandContext(ctx, self)
	holder.Env = append(os.Environ(), "GOMAXPROCS=1", holdVariable+"="+string(order))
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

	before, errBefore := readServerWork(c.Nodes)
	time.Sleep(d)
	after, errAfter := readServerWork(c.Nodes)
	var report heldReport
	if err := errors.Join(errBefore, errAfter, input.Close(), json.NewDecoder(printed).Decode(&report)); err != nil {
		return err
	}
	title := fmt.Sprintf("%d locks on %d node%s", c.Count, len(c.Nodes), plural(len(c.Nodes)))
	if c.Redsync {
		title += ", redsync"
	}
	if c.InDo {
		title += ", in `Do`"
	}
	t.set(title, "memory for each", "%.2f kB", report.Heap/float64(c.Count)/1000)
	t.set(title, "client's CPU", "%.1f %%", 100*report.CPU.Seconds()/d.Seconds())
	t.set(title, "nodes' CPU", "%.1f %%", 100*(after.cpu-before.cpu)/d.Seconds())
	t.set(title, "kept", "%d", report.Kept)
	return nil
}

// holdMany is the holder. It prints a line when it has the locks, and its report when its input ends.
func holdMany(ctx context.Context, order string) (err error) {
	var c heldCase
	if err := json.Unmarshal([]byte(order), &c); err != nil {
		return err
	}
	open := openedOurs(c.Nodes, redlock.WithAutoRenew(true), redlock.WithOutageTolerance(time.Minute))
	if c.Redsync {
		open = openedRedsyncRueidis(c.Nodes)
	}
	l, err := open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	acquire := l.wait
	if c.InDo {
		acquire = l.(*ours).holdInDo
	}
	all := make([]keptLock, c.Count)
	empty := liveHeap()
	if err := forEach(c.Count, func(i int) error {
		k, err := acquire(ctx, fmt.Sprint("held-", os.Getpid(), "-", i))
		if err == nil {
			all[i] = keep(ctx, k)
		}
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
	return errors.Join(json.NewEncoder(os.Stdout).Encode(report), forEach(c.Count, func(i int) error {
		_ = all[i].release(ctx) // What is lost or unconfirmed ends with its TTL.
		return nil
	}))
}

// holdInDo returns the lock of a call of Do, whose function waits until that lock ends.
func (o *ours) holdInDo(ctx context.Context, name string) (held, error) {
	locked, failed := make(chan *redlock.Lock, 1), make(chan error, 1)
	go func() {
		failed <- o.locker.Do(ctx, name, func(ctx context.Context, k *redlock.Lock) error {
			locked <- k
			<-ctx.Done()
			return nil
		})
	}()

	select {
	case k := <-locked:
		return ourLock{k}, nil
	case err := <-failed:
		return nil, err
	}
}

// A keptLock is renewed until its release. Err says why it was lost.
type keptLock interface {
	held
	Err() error
}

// extended is the lock of a library that does not renew by itself. Its goroutine ends with the process.
type extended struct {
	held
	lost atomic.Bool
}

func (e *extended) Err() error {
	if e.lost.Load() {
		return errRefused
	}
	return nil
}

func keep(ctx context.Context, k held) keptLock {
	if kept, ok := k.(keptLock); ok {
		return kept
	}
	e := &extended{held: k}
	go func() {
		time.Sleep(rand.N(lockTTL / 3))
		for e.renew(ctx) == nil {
			time.Sleep(lockTTL / 3)
		}
		e.lost.Store(true)
	}()
	return e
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
		readings = append(readings, float64(stats.HeapAlloc+stats.StackInuse))
	}
	return quantile(readings, 0)
}
