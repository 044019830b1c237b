package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/redquorum/go-redlock/internal/testkit/accident"
	"github.com/redquorum/go-redlock/internal/testkit/servers"
	"github.com/redquorum/go-redlock/redlock"
)

const (
	lockTTL = 10 * time.Second
	header  = "| behind | accident | go-redlock with the guard | go-redlock without | redsync | redislock | rueidislock |\n" +
		"|---|---|---|---|---|---|---|"
)

func main() {
	table := flag.String("table", "both", "the table to print: exclusion, availability or both")
	busy := flag.Int("busy", 0, "print only the availability row for `n` busy goroutines")
	flag.Parse()
	if err := run(*table, *busy); err != nil {
		fmt.Fprintln(os.Stderr, "failover:", err)
		os.Exit(1)
	}
}

func run(table string, busy int) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if _, err := servers.Binary(); err != nil {
		return err
	}
	logging.Disable()
	if busy > 0 {
		return printBusyRow(ctx, busy)
	}
	switch table {
	case "exclusion":
		return printExclusion(ctx)
	case "availability":
		return printAvailability(ctx)
	case "both":
		err := printExclusion(ctx)
		if ctx.Err() != nil {
			return err
		}
		fmt.Println()
		return errors.Join(err, printAvailability(ctx))
	}
	return fmt.Errorf("unknown table %q: use exclusion, availability or both", table)
}

func printExclusion(ctx context.Context) error {
	named := append(accident.Covered(), accident.StaleName())
	all := slices.Concat(named, accident.Covered())
	rows, errs := make([]string, len(all)), make([]error, len(all))
	var wg sync.WaitGroup
	for i, a := range all {
		setup := accident.Name
		if i >= len(named) {
			setup = accident.Sentinels
		}
		wg.Go(func() {
			cells, err := play(ctx, setup, a)
			if err != nil {
				errs[i] = fmt.Errorf("behind %s, %s: %w", setup, a.Title, err)
			}
			rows[i] = fmt.Sprintf("| %s | %s | %s |", setup, a.Title, strings.Join(cells, " | "))
		})
	}
	wg.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	fmt.Println(header + "\n" + strings.Join(rows, "\n"))
	return errors.Join(errs...)
}

// play lets one accident happen to all libraries at once.
func play(ctx context.Context, setup accident.Setup, a accident.Accident) (cells []string, err error) {
	var lab servers.Lab
	defer func() { err = errors.Join(err, lab.Close()) }()
	rig, err := accident.NewRig(&lab, setup)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rig.Close()) }()
	contest := accident.NewContest(rig, lockTTL,
		accident.Redlock(), accident.Redlock(redlock.WithoutGuard()), openRedsync, openRedislock, openRueidislock)
	defer contest.Close()
	outcomes, err := contest.Play(ctx, accident.Step{Accident: a, After: 500 * time.Millisecond})
	if err != nil {
		return nil, err
	}
	for _, o := range outcomes {
		holders := "one"
		if o.TwoHolders > 0 {
			holders = fmt.Sprintf("**two for %.1f s**", o.Overlap.Seconds())
		}
		if pause := o.Pause.Round(time.Second); pause > 0 {
			holders += fmt.Sprintf(", pause of %.0f s", pause.Seconds())
		}
		cells = append(cells, holders)
	}
	return cells, nil
}
