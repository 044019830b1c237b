// Package redlockgocron lets gocron v2 run each job on only one of the instances of your program.
// It offers two ways to do that. With a [Locker], the instances compete for a lock each time a job
// is due. With an [Elector], they elect a leader, which runs all jobs. Both renew their locks
// automatically.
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
// gocron asks for the lock before it starts a job, and never checks the lock again. If the lock or
// the leadership is lost during the run, as in a long outage of Redis, the job keeps running, and
// another instance may start it too. This package can only log the loss.
//
// If overlapping runs would do harm, give the scheduler neither a Locker nor an Elector, and call
// [redlock.Locker.DoOnce] inside the job instead. DoOnce cancels the job's context when the lock is
// lost.
//
// # Choosing the minimum hold
//
// The instances never start a job at exactly the same time. If a short job freed its lock at once,
// an instance that is slightly late would run the job again. A Locker therefore keeps the lock for
// a minimum hold, counted from the start of the run, even if the run ends sooner. Other instances
// skip the run when they find that lock on a quorum of nodes.
//
// Sometimes an instance can neither get the lock nor find it on a quorum. This happens in an
// outage, or when several instances have each won only some of the nodes. The instance then retries
// for half the minimum hold, but for at most two seconds. This is called the retry time. If a run
// outlasts the minimum hold, its lock is kept for one retry time after the run has ended.
//
// Choose a minimum hold that meets three conditions:
//
//   - It is longer than the retry time plus the largest difference between the instances' start
//     times, because an instance that comes later repeats the run. For example, if the starts can
//     be 10 s apart, choose more than 12 s. Allow for differences between the clocks, and for the
//     time that jobs wait in the queue of gocron.WithLimitConcurrentJobs. A job counts towards that
//     limit even while it waits for its lock.
//   - It is shorter than the job's interval. Otherwise the lock of one run makes the instances skip
//     the next run, and a warning is logged. If your jobs need different minimum holds, give each
//     job its own Locker with gocron.WithDistributedJobLocker.
//   - If you have set an explicit guard, the minimum hold is no longer than that guard. A Locker
//     with [redlock.WithLongWindow] is exempt from this limit. The default guard allows any minimum
//     hold.
//
// An Elector keeps its lock for as long as it leads, and uses the minimum hold only when the leader
// changes (see [NewElector]). If you give an Elector a minimum hold above 10 s, it lengthens the
// pause of the default guard, and must be the same on all instances.
//
// # Scheduling the same times on all instances
//
// A Locker relies on each job being due at about the same time on all instances. That is not true
// of a gocron.DurationJob, whose interval counts from the start of each process. Use a
// gocron.CronJob instead, align the start times with gocron.WithStartAt, or use an Elector.
//
// Give all schedulers the same gocron.WithLocation. Otherwise a daily job runs once in each time
// zone.
//
// # Skipped runs
//
// Whenever a Locker or an Elector returns an error, gocron skips the run. It logs nothing, and does
// not make up for the run later. There are two kinds of error, and with a Locker, the job's
// gocron.AfterLockError listener receives both:
//
//   - [redlock.ErrTaken] is the normal case. It means that a quorum of nodes has the lock of
//     another instance.
//   - Any other error, usually [redlock.ErrNoQuorum], means that the job may not be running on any
//     instance. This package logs such errors at level Error (see [WithLogger]).
//
// ErrTaken can also mean that an earlier run still holds the lock, because it hangs, is slow, or
// was delayed by the pause of a guard. An instance logs a warning about this if it already saw the
// same run at least one minimum hold earlier. That warning goes to the logger of the redlock.Locker
// (see [redlock.WithLogger]).
//
// # Restarts and failovers of Redis
//
// A server that has restarted may have forgotten that a job has already run. If most servers have
// started within the last minimum hold, a Locker therefore skips the job with an error. To run the
// job anyway, at the risk of repeating it, pass [redlock.WithLongWindow] to [WithLockOptions].
//
// If a guard pauses new locks for another reason, a Locker waits for the end of the pause, and the
// job runs late. An Elector does not wait. If there is no leader, the runs that are due during the
// pause are skipped and logged.
//
// Just after a failover, some instances may still reach the old master while others reach the new
// one (see [redlock.WithFailoverDelay]). A job that is due in that time can run twice, once with
// each master.
//
// # When the leader changes
//
// When an Elector's leader steps down, it keeps its lock until the minimum hold of its last run is
// over. Another instance takes over a few round trips later. Until then, the other instances get
// ErrTaken, and no instance runs jobs.
//
// A job that is due while the leader changes may run nowhere. The new leader logs a warning if it
// had skipped a job in either of these periods, in which the old leader cannot have run it:
//
//   - the last half of a minimum hold before the new leader won, such as the last 15 s with a
//     minimum hold of 30 s
//   - the time between a crash of the old leader and the expiry of its lock
//
// # Keys
//
// The Redis key of a job is the key prefix of the redlock.Locker (see [redlock.WithKeyPrefix]),
// followed by the job's name. Give each job a unique name with gocron.WithName. By default, gocron
// names a job after its Go function. Other jobs and programs may share that name, and it changes
// when you move the code.
//
// # Migrating from gocron-redis-lock
//
// gocron-redis-lock takes a redsync mutex that is named after the job. If a Locker uses the same
// keys, old and new instances exclude each other, and you can replace them one at a time. To get
// the same keys, give [redlock.New] the same Redis server and database as its only node. If you
// gave gocron-redis-lock a key prefix, pass that prefix to [redlock.WithKeyPrefix]. Otherwise do
// not add one.
//
// Until the last old instance is gone, an instance can repeat a run that has just ended, because
// the old instances have no minimum hold and ignore the guards. Also expect errors in the log: a
// new instance cannot tell an old instance's lock from other data, so it logs an error when it
// skips the job.
//
// An Elector uses a different key, so it does not exclude instances that take a lock for each job.
package redlockgocron
