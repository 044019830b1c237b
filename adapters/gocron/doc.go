// Package redlockgocron lets gocron v2 run each job on one of many instances of your program.
// A [Locker] takes a lock for each run. An [Elector] lets one instance run all jobs. Both renew their locks.
//
//	import redlockgocron "github.com/redquorum/go-redlock/adapters/gocron"
//
//	locker, err := redlock.NewFromEnv()
//	...
//	defer locker.Close()
//	jobLocker, err := redlockgocron.NewLocker(locker, 30*time.Second) // the minimum hold
//	...
//	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(jobLocker))
//	...
//	defer scheduler.Shutdown() // before locker.Close, which ends the locks of running jobs
//
// # gocron cannot stop a job whose lock is lost
//
// gocron asks for the lock before a run, and does not look at it again. If the lock or the
// leadership is lost, as in a long outage of Redis, the job goes on, and another instance may start
// it too. This package can only log that. [redlock.Locker.DoOnce] can stop the job: it
// cancels the job's context. Where overlapping runs do harm, call DoOnce inside the job, and give
// the scheduler neither a Locker nor an Elector.
//
// # Choosing the minimum hold
//
// Instances never start a job at quite the same time. So a Locker keeps the lock for the minimum
// hold after a run began, even if the run is over. Another instance skips the run when it sees that
// lock on a quorum of nodes. After split votes or in an outage, it retries for half the minimum hold,
// and for two seconds at most. After a longer run, the lock is kept for as long as that wait. Choose
// a minimum hold that is
//
//   - longer than that wait plus the largest difference between the instances' start times. This
//     includes their clocks, and the queue of gocron.WithLimitConcurrentJobs, where waiting for a
//     lock occupies a slot. An instance that comes later repeats the run.
//   - shorter than the job's interval. Otherwise runs are skipped, and a warning is logged. Jobs
//     can have Lockers of their own, with gocron.WithDistributedJobLocker.
//   - no longer than a guard that you have set, unless a Locker has [redlock.WithLongWindow]. The
//     default guard allows any minimum hold. For an Elector, one above 10 s lengthens the guard's pause,
//     and must be the same on all instances.
//
// An Elector keeps its lock for as long as it leads, and uses the minimum hold only when the leader
// changes. See [NewElector].
//
// A gocron.DurationJob counts from the start of each process, so instances start it at unrelated
// times. Use a gocron.CronJob, align the start with gocron.WithStartAt, or use an Elector. Give all
// schedulers the same gocron.WithLocation, or a daily job runs once in each time zone.
//
// # Skipped runs
//
// gocron skips a run after any error, and logs nothing. If a quorum shows another instance's lock,
// the error is [redlock.ErrTaken]. Any other error, usually [redlock.ErrNoQuorum], means that
// perhaps no instance runs the job, and this package logs it at level Error (see [WithLogger]).
// With a Locker, the job's gocron.AfterLockError listener gets both kinds. A skipped run is not
// repeated.
//
// A run that hangs, is slow or was delayed by a pause keeps the next ones out, and their error is
// ErrTaken too. An instance that has met that run at least a minimum hold earlier logs a warning to
// the [redlock.WithLogger] of its redlock.Locker.
//
// If most servers have started within one minimum hold, they may have forgotten a run. A Locker then skips
// the job with an error, unless it has [redlock.WithLongWindow].
//
// While a guard pauses new locks for another reason, a Locker waits, so the job runs late. One that is due during the
// failover delay can run twice, once with each master. An Elector does not wait: if no instance leads,
// the runs during the pause are skipped and logged.
//
// When a leader steps down, it keeps its lock until the minimum hold after its last run is over,
// and a follower takes over a few round trips later. Until then the followers return ErrTaken, and
// nobody runs jobs. The new leader logs a warning if it skipped a job within half the minimum hold
// before it won, since its predecessor cannot have run that job. It also warns of a job that was due
// while the lock of a crashed leader ran out.
//
// # Keys
//
// The key of a job is the [redlock.WithKeyPrefix] of the redlock.Locker, followed by the job's
// name. Give each job a name of its own with gocron.WithName. The default is the name of its Go
// function, which other jobs and programs may share, and which changes when the code moves.
//
// # Migrating from gocron-redis-lock
//
// gocron-redis-lock takes a redsync mutex that is named after the job. Give [redlock.New] the same
// Redis and database as its only node, and keep the keys as they are: if you have given it a key
// prefix, pass the same one to [redlock.WithKeyPrefix], and otherwise add none. Then old
// and new instances exclude each other, and you can replace them one at a time.
//
// A new instance that meets an old one's lock skips the job with a logged error, since it cannot tell that
// key from other data.
//
// The old instances have no minimum hold and ignore the guards. So until the last one is gone, an
// instance can repeat a run that has just ended. An Elector uses another key, and does not exclude
// instances that lock each job.
package redlockgocron
