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
// Sometimes an instance cannot tell who has a job's lock, as in an outage, or when several
// instances have each won only some of the nodes. It then retries for the "retry time", which is
// half the minimum hold, but at most two seconds. A retry could repeat a job that has just ended on
// another instance. To prevent that, a job that outlasts the minimum hold stays locked for one
// retry time after it ends.
//
// Choose a minimum hold that meets three conditions:
//
//   - It is longer than the retry time plus the largest difference between the instances' start
//     times, because an instance that comes later repeats the run. For example, if the starts can
//     be 10 s apart, choose more than 12 s, which is 10 s plus 2 s of retries. Allow for
//     differences between the clocks, and for the time that jobs wait in the queue of
//     gocron.WithLimitConcurrentJobs. A job counts towards that limit even while it waits for its
//     lock.
//   - It is shorter than the job's interval. Otherwise the lock of one run makes the instances skip
//     the next run, and a warning is logged. If your jobs need different minimum holds, give each
//     job its own Locker with gocron.WithDistributedJobLocker.
//   - If you have set an explicit guard, the minimum hold is no longer than that guard. A Locker
//     with [redlock.WithLongWindow] is exempt from this limit. The default guard allows any minimum
//     hold.
//
// With an [Elector], the minimum hold matters when the leader steps down. The leader keeps its lock
// until the minimum hold has passed since it last started a job, so that a successor whose clock is
// behind does not run that job again (see [NewElector]).
//
// An [Elector] raises the TTL of the leader's lock to the minimum hold, if that is longer. A
// minimum hold above 10 s therefore lengthens the pause of the default guard, and must be the same
// on all instances.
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
// Before each run, gocron asks this package's [Locker] or [Elector] whether it may start the job.
// If it gets an error, gocron skips the run without logging anything, and does not make up for it
// later. With a Locker, gocron passes every such error to the job's gocron.AfterLockError listener.
// There are two kinds of error:
//
//   - [redlock.ErrTaken] is the normal case. It means that a quorum of nodes has the lock of
//     another instance.
//   - Any other error, usually [redlock.ErrNoQuorum], means that the job may not be running on any
//     instance. This package logs such errors at level Error (see [WithLogger]).
//
// A job is also skipped with ErrTaken if its previous run still holds the lock, because that run
// hangs, is slow, or was delayed by the pause of a guard.
//
// To help you notice an overdue run, each instance remembers the runs that it has started, and
// those whose lock made it skip the job. If it finds the lock of the same run at least one minimum
// hold later, it logs a warning. The warning goes to the logger of the redlock.Locker (see
// [redlock.WithLogger]).
//
// # Restarts and failovers of Redis
//
// After most of the servers have started or restarted, this package's [Locker] skips jobs with an
// error, because a restart may have erased the lock which shows that a job has already run. This
// lasts for up to one minimum hold. For example, with a minimum hold of 30 s, a job that is due
// 10 s after the restart is skipped.
//
// If you would rather risk a repeated run than miss one, pass [redlock.WithLongWindow] to
// [WithLockOptions]. Despite its name, that option also lets a job run soon after a restart.
//
// A guard can pause new locks even if most servers have not restarted recently, for example after a
// failover. If a job is due in such a pause, this package's Locker waits for the pause to end, and
// the job runs late. An [Elector] does not wait: if no instance is the leader, the runs that are
// due during the pause are skipped and logged.
//
// Just after a failover, some instances may still reach the old master while others reach the new
// one (see [redlock.WithFailoverDelay]). A job that is due in that time can run twice, once with
// each master.
//
// # When the leader changes
//
// With an [Elector], one instance is the leader and runs all jobs. A leader that steps down does
// not release its lock at once, but waits out the minimum hold, counted from the start of its last
// job. Another instance takes over a few round trips after the release. From the moment the leader
// steps down until that takeover, the other instances get ErrTaken, and no instance runs jobs.
//
// A job that is due while the leader changes may run nowhere: the old leader no longer runs jobs,
// and the other instances skip them as long as it has the lock. The new leader logs a warning if it
// last skipped a job at one of these times:
//
//   - in the last half of a minimum hold before the takeover, such as the last 15 s with a minimum
//     hold of 30 s
//   - between a crash of the old leader and the expiry of its lock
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
// Until the last instance with gocron-redis-lock is gone, an instance can repeat a run that has
// just ended, because that library has no minimum hold and ignores the guards. Also expect errors
// in the log: a new instance cannot tell an old instance's lock from other data, so it logs an
// error when it skips the job.
//
// An Elector locks one key for the leadership instead of the keys of the jobs, so it does not
// exclude instances that take a lock for each job.
package redlockgocron
