package redlockgocron_test

import (
	"context"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	redlockgocron "github.com/redquorum/go-redlock/adapters/gocron"
	"github.com/redquorum/go-redlock/redlock"
	"github.com/redquorum/go-redlock/redlock/redlocktest"
)

// Every instance runs this program, and one of them sends the invoices.
func Example() {
	nodes, err := redlocktest.New(3) // A program has addresses of its own.
	if err != nil {
		panic(err)
	}
	defer nodes.Close()
	locker, err := redlock.New(nodes.Addrs())
	if err != nil {
		panic(err)
	}
	defer locker.Close()

	jobLocker, err := redlockgocron.NewLocker(locker, time.Second)
	if err != nil {
		panic(err)
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(jobLocker))
	if err != nil {
		panic(err)
	}
	defer func() {
		if err := scheduler.Shutdown(); err != nil {
			fmt.Println(err) // A job may still be running.
		}
	}()

	sent := make(chan string)
	everyTwoSeconds := gocron.CronJob("*/2 * * * * *", true)
	_, err = scheduler.NewJob(everyTwoSeconds, gocron.NewTask(func(ctx context.Context) {
		select {
		case sent <- "invoices sent":
		case <-ctx.Done():
		}
	}), gocron.WithName("invoices"))
	if err != nil {
		panic(err)
	}
	scheduler.Start()
	fmt.Println(<-sent)
	// Output: invoices sent
}

// One instance leads, and runs all jobs.
func ExampleElector() {
	nodes, err := redlocktest.New(3) // A program has addresses of its own.
	if err != nil {
		panic(err)
	}
	defer nodes.Close()
	locker, err := redlock.New(nodes.Addrs())
	if err != nil {
		panic(err)
	}
	defer locker.Close()

	elector, err := redlockgocron.NewElector(locker, "scheduler", time.Second)
	if err != nil {
		panic(err)
	}
	defer elector.Close()
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		panic(err)
	}
	defer func() {
		if err := scheduler.Shutdown(); err != nil {
			fmt.Println(err) // A job may still be running.
		}
	}()

	polled := make(chan string)
	_, err = scheduler.NewJob(gocron.DurationJob(100*time.Millisecond), gocron.NewTask(func(ctx context.Context) {
		select {
		case polled <- "the leader polls":
		case <-ctx.Done():
		}
	}))
	if err != nil {
		panic(err)
	}
	scheduler.Start()
	fmt.Println(<-polled)
	// Output: the leader polls
}
