package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	heldLocks     = 4
	probeInterval = 200 * time.Millisecond

	availabilityHeader = "Each cell: the held locks that survive; the longest time without a new lock.\n\n" +
		"| setup | event | go-redlock with the guard | go-redlock without | redsync |\n|---|---|---|---|---|"
)

func printAvailability(ctx context.Context) error {
	quiet, errQuiet := inParallel(quietScenarios(), func(s scenario) (string, error) { return s.row(ctx) })
	busy, errBusy := inParallel([]int{32, 64}, func(n int) (string, error) { return rowOfBusyProcess(ctx, n) })
	if err := ctx.Err(); err != nil {
		return err
	}
	fmt.Println(availabilityHeader + "\n" + strings.Join(slices.Concat(busy, quiet), "\n"))
	return errors.Join(errQuiet, errBusy)
}

// inParallel returns the rows in the order of their inputs, without those that have failed.
func inParallel[T any](inputs []T, row func(T) (string, error)) ([]string, error) {
	rows, errs := make([]string, len(inputs)), make([]error, len(inputs))
	var wg sync.WaitGroup
	for i, input := range inputs {
		wg.Go(func() { rows[i], errs[i] = row(input) })
	}
	wg.Wait()
	return slices.DeleteFunc(rows, func(r string) bool { return r == "" }), errors.Join(errs...)
}

// rowOfBusyProcess runs printBusyRow in a new process.
func rowOfBusyProcess(ctx context.Context, goroutines int) (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, self, "-busy", strconv.Itoa(goroutines))
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // The process must remove its server.
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("the process with %d busy goroutines: %w", goroutines, err)
	}
	return strings.TrimSpace(string(out)), nil
}

func printBusyRow(ctx context.Context, goroutines int) error {
	runtime.GOMAXPROCS(1)
	row, err := busyScenario(goroutines).row(ctx)
	if err == nil {
		fmt.Println(row)
	}
	return err
}

func (s scenario) row(ctx context.Context) (string, error) {
	cells, err := s.measure(ctx)
	if err != nil {
		return "", fmt.Errorf("%s, %s: %w", s.setup.title, s.event, err)
	}
	return fmt.Sprintf("| %s | %s | %s |", s.setup.title, s.event, strings.Join(cells, " | ")), nil
}

// measure lets the event happen to all libraries at once, and returns a cell for each.
func (s scenario) measure(ctx context.Context) (cells []string, err error) {
	var st stage
	defer func() { err = errors.Join(err, st.close()) }()
	if err := s.setup.start(&st); err != nil {
		return nil, err
	}
	unfenced := redlock.WithFencing(false) // This is the default, which accident.Redlock changes.
	subjects := []*subject{
		{library: accident.Redlock(unfenced)},
		{library: accident.Redlock(unfenced, redlock.WithoutGuard())},
		{library: openPatientRedsync},
	}
	for i, sub := range subjects {
		defer sub.close()
		site := st.site
		site.KeyPrefix = fmt.Sprintf("%s%d:", firstShardTag, i)
		if err := sub.connect(ctx, site); err != nil {
			return nil, err
		}
	}
	for i := range heldLocks {
		for _, sub := range subjects {
			hold, err := awaitGrant(ctx, sub.holder, fmt.Sprint("held", i))
			if err != nil {
				return nil, err
			}
			sub.holds = append(sub.holds, hold)
		}
		time.Sleep(lockTTL / 3 / heldLocks)
	}

	var probes sync.WaitGroup
	defer probes.Wait()
	began := time.Now()
	watching, stop := context.WithTimeout(ctx, s.watch)
	defer stop()
	for _, sub := range subjects {
		probes.Go(func() { sub.probe(watching) })
	}
	if err := s.strike(watching, &st); err != nil {
		return nil, err
	}
	<-watching.Done()
	for _, sub := range subjects {
		cells = append(cells, sub.cell(began))
	}
	return cells, ctx.Err()
}

// A subject is one library in one row.
type subject struct {
	library        accident.Library
	holder, prober *accident.Client
	holds          []*accident.Hold

	mu     sync.Mutex  // guards grants
	grants []time.Time // when the prober got a lock, in order
}

// connect opens both clients and waits until each has had a lock, which outlasts the guard's first pause.
func (s *subject) connect(ctx context.Context, site accident.Site) (err error) {
	if s.holder, err = s.library(site, lockTTL); err != nil {
		return err
	}
	if s.prober, err = s.library(site, lockTTL); err != nil {
		return err
	}
	for _, c := range []*accident.Client{s.holder, s.prober} {
		hold, err := awaitGrant(ctx, c, "first")
		if err != nil {
			return err
		}
		hold.Release()
	}
	return nil
}

func awaitGrant(ctx context.Context, c *accident.Client, name string) (hold *accident.Hold, err error) {
	err = servers.Await("the lock "+name, func() (bool, error) {
		hold, err = c.Try(ctx, name)
		return err == nil || ctx.Err() != nil, err
	})
	return hold, err
}

// probe tries fresh names until ctx ends. Attempts overlap, so that one that hangs does not hide a recovery.
func (s *subject) probe(ctx context.Context) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for i := 0; ctx.Err() == nil; i++ {
		attempts.Go(func() {
			hold, err := s.prober.Try(ctx, fmt.Sprint("fresh", i))
			if err != nil {
				return
			}
			defer hold.Release()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.grants = append(s.grants, time.Now())
		})
		time.Sleep(probeInterval)
	}
}

// cell sums up the time from began until now.
func (s *subject) cell(began time.Time) string {
	held := 0
	for _, hold := range s.holds {
		if hold.Held() {
			held++
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	last, longest := began, time.Duration(0)
	for _, at := range s.grants {
		last, longest = at, max(longest, at.Sub(last))
	}
	outage := "for ever"
	if open := time.Since(last); open < lockTTL {
		outage = fmt.Sprintf("%.1f s", max(longest, open).Seconds())
	}
	if lost := len(s.holds) - held; lost > 0 {
		return fmt.Sprintf("%d lost; %s", lost, outage)
	}
	return outage
}

func (s *subject) close() {
	var releases sync.WaitGroup
	for _, hold := range s.holds {
		releases.Go(hold.Release)
	}
	releases.Wait()
	for _, c := range []*accident.Client{s.holder, s.prober} {
		if c != nil {
			c.Close()
		}
	}
}
