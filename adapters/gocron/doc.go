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
// If overlapping runs would do harm, do not give the scheduler this package's Locker or Elector.
// Call [redlock.Locker.DoOnce] inside the job instead, which cancels the job's context when the
// lock is lost.
//
// # Choosing the minimum hold
//
// The instances never start a job at exactly the same time. If a short job freed its lock at once,
// an instance that is slightly late would run the job again. A Locker therefore keeps the lock for
// a minimum hold, counted from the start of the run, even if the run ends sooner. Other instances
// skip the run when they find that lock on a quorum of nodes.
//
// Choose a minimum hold that meets three conditions:
//
//   - It is longer than the largest difference between the instances' start times, plus the time
//     for which an instance retries in an outage (at most 2 s). Otherwise a late instance repeats
//     the run. For example, if the starts can be 10 s apart, choose more than 12 s. Allow for
//     differences between the clocks, and for the time that jobs wait in the queue of
//     gocron.WithLimitConcurrentJobs. A job counts towards that limit even while it waits for its
//     lock.
//   - It is shorter than the job's interval. Otherwise the lock of one run makes the instances skip
//     the next run, and a warning is logged. If your jobs need different minimum holds, give each
//     job its own Locker with gocron.WithDistributedJobLocker.
//
// If you use an [Elector], make the minimum hold longer than the differences between the instances'
// clocks. After a leader has started a job, it does not hand over until the minimum hold has
// passed. With too short a hold, a new leader whose clock is behind can repeat the job that the old
// leader has just run (see [NewElector]).
//
// If you give an [Elector] a minimum hold above 10 s, use the same value on all instances.
// Otherwise a restart or failover of Redis can give you two leaders, because each instance
// calculates the default guard's pause from its own minimum hold. A longer hold also makes that
// pause longer. An explicit guard must be at least as long as an Elector's minimum hold.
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
// If this package's [Locker] or [Elector] returns an error, gocron silently skips the run, and does
// not make up for it later. With a Locker, gocron passes the error to the job's
// gocron.AfterLockError listener. There are two kinds of error:
//
//   - [redlock.ErrTaken] is the normal case. It means that a quorum of nodes has the lock of
//     another instance.
//   - Any other error, usually [redlock.ErrNoQuorum], means that the job may not be running on any
//     instance. This package logs such errors at level Error (see [WithLogger]).
//
// If a job's previous run still holds the lock, as when it hangs or a guard's pause has delayed it,
// the next run is skipped with ErrTaken. The instance then
// logs a warning through its redlock.Locker (see [redlock.WithLogger]).
//
// # When a release is not confirmed
//
// If the nodes do not confirm the release of a job's lock, the [Locker] logs a warning. The lock
// may then expire before the minimum hold ends, so a late instance can repeat the run.
//
// # Restarts and failovers of Redis
//
// A restart of Redis may erase the lock which shows that a job has already run. After most of the
// servers have started or restarted, this package therefore skips jobs with an error, if you use
// its [Locker]. With a minimum hold of 30 s, for example, that lasts for up to 30 s. The skipped
// runs are not made up for.
//
// To let jobs run soon after a restart of Redis, pass [redlock.WithLongWindow] to
// [WithLockOptions]. Do so only if you would rather risk a repeated run than miss one.
//
// A guard can pause new locks, for example after a failover. If a job is due in such a pause, it is
// delayed or skipped:
//
//   - With a [Locker], the job waits for the pause to end, and runs late.
//   - With an [Elector], the run is skipped and logged if no instance is the leader.
//
// Just after a failover, some instances may still reach the old master while others reach the new
// one (see [redlock.WithFailoverDelay]). A job that is due in that time can run twice, once with
// each master.
//
// # When the leader changes
//
// When the leadership of an [Elector] changes, no instance runs jobs for a while, so a run that is
// due may be missed. A leader that steps down keeps its lock for the minimum hold, counted from the
// start of its last job. If the leader crashes, its lock has to expire first.
//
// When an instance becomes the leader, it checks whether the last run that it skipped fell into the
// gap between two leaders. If so, it logs a warning that the run was probably missed. It cannot be
// certain, because the old leader may still have run the job, for example if the two instances'
// clocks differ.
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
// While some instances still use gocron-redis-lock, a job can run twice. That library releases the
// lock as soon as a run has ended, so an instance that is slightly late can run the job again. It
// also ignores the guard's pause after a restart.
//
// Also expect errors in the log of the new instances. If an old instance holds a job's lock, a new
// instance skips the job as it should. But it does not recognize the old library's key, so it logs
// an error too.
//
// If some instances use an Elector while others still take a lock for each job, a job can run on
// both. An Elector locks only the leadership, and ignores the locks of the jobs.
package redlockgocron
