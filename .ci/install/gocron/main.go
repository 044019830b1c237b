// This program lets gocron run a job under a lock.
package main

import (
	"log"
	"os"
	"time"

	"github.com/go-co-op/gocron/v2"

	redlockgocron "github.com/redquorum/go-redlock/adapters/gocron"
	"github.com/redquorum/go-redlock/redlock"
)

func main() {
	locker, err := redlock.New([]string{os.Getenv("REDLOCK_NODES")}, redlock.WithNodeTimeout(2*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	jobLocker, err := redlockgocron.NewLocker(locker, 4*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(jobLocker))
	if err != nil {
		log.Fatal(err)
	}
	_, err = scheduler.NewJob(gocron.DurationJob(5*time.Second), gocron.NewTask(func() { os.Exit(0) }),
		gocron.WithName("installed"), gocron.WithStartAt(gocron.WithStartImmediately()))
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	time.Sleep(time.Minute)
	log.Fatal("the job did not run")
}
