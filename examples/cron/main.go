// Command cron runs a job on one replica of a service, although the scheduler of every replica
// calls it.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/redquorum/go-redlock/redlock"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	// The guard is the longest TTL or minimum hold of any client.
	locker, err := redlock.New([]string{os.Getenv("REDLOCK_NODES")}, redlock.WithFailoverGuard(time.Minute))
	if err != nil {
		return err
	}
	defer locker.Close()
	return schedule(ctx, locker)
}

// schedule runs the jobs at their times until ctx ends.
func schedule(ctx context.Context, locker *redlock.Locker) error {
	scheduler, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	defer scheduler.Shutdown() // ends the job's context, and waits for it, ten seconds at most
	job := gocron.NewTask(onOneReplica, locker, "report", time.Minute)
	if _, err := scheduler.NewJob(gocron.CronJob("0 3 * * *", false), job); err != nil {
		return err
	}
	scheduler.Start()
	<-ctx.Done()
	return nil
}

// onOneReplica works, unless another replica does, or has done so within minHold. A run that fails is
// not repeated before the next time.
//
// minHold must be longer than the wait of five seconds and the difference between the clocks of the
// replicas together. It must be shorter than the time between two runs. If each replica runs the job
// at times of its own, as a gocron.DurationJob, let minHold be a little shorter than the interval.
//
// A job that hangs loses its lock after 12 hours, and its context ends. Otherwise no later run would start.
func onOneReplica(ctx context.Context, locker *redlock.Locker, name string, minHold time.Duration) {
	err := locker.Do(ctx, name, work, redlock.WithWaitForGuard(true), // after a failover, run late rather than never
		redlock.WithMaxWait(5*time.Second), redlock.WithMinHold(minHold), redlock.WithMaxHold(12*time.Hour))
	if err != nil && !errors.Is(err, redlock.ErrTaken) { // taken: another replica works
		log.Printf("%s: %v", name, err)
	}
}
